// A pending edit holds the paths that it changes. If it has no preview, the copy keeps showing its own value there.

import {childPath, fieldOf, isRecord, Maybe, segmentsOf, withFields} from "../values/tree.js";
import type {Patch} from "./patch.js";

/** The paths that a patch of `value` holds: those of its steps, cut before the first list index. */
export function pathsHeldBy(patch: Patch, value: Maybe): string[] {
  const cut = (path: string) => {
    let held = "";
    let part = value;
    for (const name of segmentsOf(path)) {
      if (!isRecord(part)) break;
      held = childPath(held, name);
      part = fieldOf(part, name);
    }
    return held;
  };
  return [...new Set(patch.map(step => cut(step.path)))];
}

/** A multiset of paths, as a tree. */
export class Holds {
  private count = 0;
  private readonly children = new Map<string, Holds>();

  static of(paths: readonly string[]): Holds {
    const holds = new Holds();
    holds.add(paths);
    return holds;
  }

  get isEmpty(): boolean {
    return this.count === 0 && this.children.size === 0;
  }

  add(paths: readonly string[]): void {
    for (const path of paths) this.adjust(segmentsOf(path), 1);
  }

  remove(paths: readonly string[]): void {
    for (const path of paths) this.adjust(segmentsOf(path), -1);
  }

  /** Whether one of the paths is at, above or below a held path. */
  overlaps(paths: readonly string[]): boolean {
    return !this.isEmpty && paths.some(path => this.reaches(segmentsOf(path)));
  }

  /** Returns `base`, with the parts of `kept` at the held paths. */
  overlay(base: Maybe, kept: Maybe): Maybe {
    if (this.isEmpty) return base;
    if (this.count > 0 || !isRecord(base) || !isRecord(kept)) return kept;
    const overlayField = ([name, child]: [string, Holds]):
        [string, Maybe] => [name, child.overlay(fieldOf(base, name), fieldOf(kept, name))];
    return withFields(base, Array.from(this.children, overlayField));
  }

  private reaches([name, ...rest]: string[]): boolean {
    if (name === undefined) return !this.isEmpty;
    return this.count > 0 || (this.children.get(name)?.reaches(rest) ?? false);
  }

  private adjust([name, ...rest]: string[], amount: number): void {
    if (name === undefined) {
      this.count += amount;
      return;
    }
    const child = this.children.get(name) ?? new Holds();
    child.adjust(rest, amount);
    if (child.isEmpty) {
      this.children.delete(name);
    } else {
      this.children.set(name, child);
    }
  }
}
