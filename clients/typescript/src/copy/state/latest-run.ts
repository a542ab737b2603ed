// See "The rest of a refused run" in docs/internals/CopyProtocol.md.

import {utf8Length} from "../../platform/utf8.js";
import {Maybe, valueAt} from "../values/tree.js";
import {applyPatch, diff, TextStep} from "./patch.js";

/** After this pause, the author has probably seen the refusal. */
const REFUSED_FOR_MS = 2000;

interface Run {
  /** The number of the run's first edit. */
  first: number;
  path: string;
  /** The value after the run's last edit. */
  result: Maybe;
  /** In that value, the run has added `length` bytes before the offset `end`. */
  end: number;
  length: number;
  refusedAt: number|undefined;
}

/** The copy's latest run in a typed text. Once the hub refuses it, the keys that follow share its fate. */
export class LatestRun {
  private run: Run|undefined;

  end(): void {
    this.run = undefined;
  }

  /** @param removesAhead Whether the step removes the text after the run, as the Delete key does. */
  noteEdit(n: number, step: TextStep, result: Maybe, removesAhead: boolean): void {
    const previous = step.continues && this.run?.refusedAt === undefined ? this.run : undefined;
    const kept = Math.max(0, (previous?.length ?? 0) - (removesAhead ? 0 : utf8Length(step.old)));
    const added = utf8Length(step.new);
    const first = previous?.first ?? n;
    this.run = {first, path: step.path, result, end: step.at + added, length: kept + added, refusedAt: undefined};
  }

  /** @param n The last edit that a conflict has undone. */
  noteConflict(n: number, now: number): void {
    if (this.run && n >= this.run.first) this.run.refusedAt = now;
  }

  /** If an editor's step belongs to a refused run, adds it there, and returns the edit to record in its place. */
  absorb(typed: TextStep, shown: Maybe, now: number): {began: Maybe, step: TextStep, edited: Maybe}|undefined {
    const {run} = this;
    if (run?.refusedAt === undefined || now - run.refusedAt >= REFUSED_FOR_MS) return undefined;
    if (typed.path !== run.path || typed.old !== "" || !isInPlace(typed.at, run, shown)) return undefined;
    const step = {...typed, at: run.end, continues: true};
    const edited = applyPatch(run.result, [step]);
    const added = utf8Length(step.new);
    this.run = {...run, result: edited, end: run.end + added, length: run.length + added, refusedAt: now};
    return {began: run.result, step, edited};
  }
}

function isInPlace(offset: number, run: Run, shown: Maybe): boolean {
  let start = run.end - run.length;
  let {end} = run;
  // If nothing differs there, the conflict has been settled for this run.
  let differs = false;
  for (const step of diff(valueAt(run.result, run.path), valueAt(shown, run.path), () => true) as TextStep[]) {
    if (step.at > end) break;
    const stepEnd = step.at + utf8Length(step.old);
    const growth = utf8Length(step.new) - utf8Length(step.old);
    differs ||= stepEnd >= start;
    start = stepEnd < start ? start + growth : Math.min(start, step.at);
    end = Math.max(end, stepEnd) + growth;
  }
  return differs && start <= offset && offset <= end;
}
