import {segmentsOf} from "../values/tree.js";
import type {PolicyMessage} from "./messages.js";

/** What the swarm's settings say about one key. */
export class Policy {
  readonly valueBytes: number;
  private readonly texts: Array<{segments: string[], typed: boolean}>;

  /** The defaults apply until the hub has opened the copy. */
  constructor({valueBytes = 512 * 1024, texts = []}: Partial<PolicyMessage> = {}) {
    this.valueBytes = valueBytes;
    this.texts = texts.map(({path, typed}) => ({segments: segmentsOf(path), typed}));
  }

  /** Whether a string at this path has the merge rule "text". */
  readonly isTyped = (path: string): boolean => {
    if (this.texts.length === 0) return false;
    const names = segmentsOf(path);
    const matches = ({segments}: {segments: string[]}) =>
        segments.length === names.length && segments.every((each, index) => each === "*" || each === names[index]);
    return this.texts.find(matches)?.typed ?? false;
  };
}
