// Finds and replaces the parts of a mutable value, by the hub's rules for paths.

import {childPath} from "../copy/values/tree.js";
import {Float} from "../json.js";
import {setOwn} from "../json-parser.js";

/** The segments of a JSON Pointer. In a list, a segment is an index, `id=VALUE`, or `-` for the end. */
export type Path = readonly string[];

export function pointerOf(path: Path): string {
  return path.reduce(childPath, "");
}

/** Whether `path` is at or below `prefix`. */
export function startsWith(path: Path, prefix: Path): boolean {
  return prefix.every((segment, index) => segment === path[index]);
}

export function isIndex(segment: string|undefined): boolean {
  return /^(0|[1-9]\d*)$/.test(segment ?? "");
}

export function isItemId(segment: string|undefined): boolean {
  return segment?.startsWith("id=") ?? false;
}

/** Returns undefined if the part is absent. */
export function partAt(root: unknown, path: Path): unknown {
  return path.reduce(childOf, root);
}

/**
 * Replaces the part at a path that is not empty, or removes it if `value` is undefined. It creates missing objects on
 * the way, and appends an absent `id=` item to its list. Returns false, and changes nothing, if the part has no place.
 */
export function place(parent: unknown, [segment = "", ...rest]: Path, value: unknown): boolean {
  const child = childOf(parent, segment);
  if (child === undefined && value === undefined) return true;
  if (rest.length === 0) return placeChild(parent, segment, value);
  if (child !== undefined) return place(child, rest, value);
  const created = isItemId(rest[0]) || rest[0] === "-" ? [] : {};
  return !Array.isArray(parent) && place(created, rest, value) && placeChild(parent, segment, created);
}

function placeChild(parent: unknown, segment: string, value: unknown): boolean {
  if (Array.isArray(parent)) {
    const position = positionIn(parent, segment);
    if (position !== undefined) parent.splice(position, 1, ...(value === undefined ? [] : [value]));
    return position !== undefined;
  }
  if (!hasFields(parent)) return false;
  if (value === undefined) {
    delete parent[segment];
  } else if (Object.hasOwn(parent, segment)) {
    parent[segment] = value;
  } else {
    setOwn(parent, segment, value);
  }
  return true;
}

function childOf(parent: unknown, segment: string): unknown {
  if (Array.isArray(parent)) return parent[positionIn(parent, segment) ?? parent.length];
  return hasFields(parent) && Object.hasOwn(parent, segment) ? parent[segment] : undefined;
}

/** The position may be the end of the list. It is undefined for an ID that several items have. */
export function positionIn(list: readonly unknown[], segment: string): number|undefined {
  if (segment === "-") return list.length;
  if (isIndex(segment)) return Number(segment) <= list.length ? Number(segment) : undefined;
  if (!isItemId(segment)) return undefined;
  const id = segment.slice("id=".length);
  const found = list.filter(item => hasId(item, id));
  if (found.length > 1) return undefined;
  return found.length === 0 ? list.length : list.indexOf(found[0]);
}

function hasId(item: unknown, wanted: string): boolean {
  const id = hasFields(item) ? item.id : undefined;
  return (typeof id === "string" || typeof id === "bigint" || Number.isSafeInteger(id)) && String(id) === wanted;
}

function hasFields(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !(value instanceof Float);
}
