import {segmentsOf} from "../values/tree.js";
import type {EditRules, PolicyMessage} from "./messages.js";

/** The oldest path is forgotten, until an edit gives it the rule again. */
const MAX_OWN_TEXTS = 256;

/** What the swarm's settings and the copy's own edits say about one key. */
export class Policy {
  readonly valueBytes: number;
  private readonly texts: Array<{segments: string[], typed: boolean}>;
  /** The segments of the paths that edits have given the rule "text". */
  private readonly ownTexts: Map<string, string[]>;

  /** The defaults apply until the hub has opened the copy. */
  constructor(readonly message: Partial<PolicyMessage> = {}, previous?: Policy) {
    this.valueBytes = message.valueBytes ?? 512 * 1024;
    this.texts = (message.texts ?? []).map(({path, typed}) => ({segments: segmentsOf(path), typed}));
    this.ownTexts = previous?.ownTexts ?? new Map();
  }

  noteRules(rules: EditRules = {}): void {
    for (const path of Object.keys(rules)) {
      if (!this.ownTexts.has(path)) this.ownTexts.set(path, segmentsOf(path));
      if (this.ownTexts.size > MAX_OWN_TEXTS) this.ownTexts.delete(this.ownTexts.keys().next().value);
    }
  }

  /** Whether a string at this path has the merge rule "text". */
  readonly isTyped = (path: string): boolean => {
    if (this.texts.length === 0 && this.ownTexts.size === 0) return false;
    const names = segmentsOf(path);
    const matches = (segments: string[]) =>
        segments.length === names.length && segments.every((each, index) => each === "*" || each === names[index]);
    return this.texts.find(text => matches(text.segments))?.typed ?? [...this.ownTexts.values()].some(matches);
  };
}
