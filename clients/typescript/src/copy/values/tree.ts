// A copy never mutates a value. A new value shares its unchanged parts with the old one, so identity means equality.

import {Float, isObject, Json, JsonObject, mapChildren} from "../../json.js";
import {compareUtf8} from "../../platform/utf8.js";

/** A value, or undefined if the key or the field is absent. */
export type Maybe = Json|undefined;
export type Container = Json[]|JsonObject;

export function isRecord(value: Maybe): value is JsonObject {
  return value !== undefined && isObject(value);
}

export function isContainer(value: Maybe): value is Container {
  return Array.isArray(value) || isRecord(value);
}

/** Ignores inherited properties, such as `constructor`. */
export function fieldOf(value: Maybe, name: string): Maybe {
  return isRecord(value) && Object.hasOwn(value, name) ? value[name] : undefined;
}

/** Builds an object without the absent fields. They are sorted, so that equal copies have equal JSON. */
export function objectOf(fields: Iterable<[string, Maybe]>): JsonObject {
  const present = [...fields].filter(([, value]) => value !== undefined);
  return Object.fromEntries(present.sort(([first], [second]) => compareUtf8(first, second))) as JsonObject;
}

/** Orders the fields at every level as the hub does. */
export function withSortedFields(value: Json): Json {
  const copy = mapChildren(value, withSortedFields);
  return isRecord(copy) ? objectOf(Object.entries(copy)) : copy;
}

/** Returns the object with these fields replaced or removed, or the object itself if that changes nothing. */
export function withFields(object: JsonObject, fields: Array<[string, Maybe]>): JsonObject {
  if (fields.every(([name, value]) => fieldOf(object, name) === value)) return object;
  return objectOf(new Map([...Object.entries(object), ...fields]));
}

/** The sorted names of the fields that are added, removed or not identical. Their values may still be equal. */
export function replacedFields(before: JsonObject, after: JsonObject): string[] {
  const changed = Object.keys(before).filter(name => before[name] !== fieldOf(after, name));
  const added = Object.keys(after).filter(name => !Object.hasOwn(before, name));
  return changed.concat(added).sort(compareUtf8);
}

/** Compares as the hub does, so `2.0` differs from `2`. */
export function isEqual(first: Maybe, second: Maybe): boolean {
  if (first === second) return true;
  if (first instanceof Float) return second instanceof Float && first.value === second.value;
  if (Array.isArray(first)) {
    if (!Array.isArray(second) || first.length !== second.length) return false;
    return first.every((item, index) => isEqual(item, second[index]));
  }
  if (!isRecord(first) || !isRecord(second)) return false;
  const names = Object.keys(first);
  return names.length === Object.keys(second).length &&
      names.every(name => isEqual(first[name], fieldOf(second, name)));
}

export function childPath(path: string, name: string|number): string {
  return `${path}/${String(name).replaceAll("~", "~0").replaceAll("/", "~1")}`;
}

export function segmentsOf(path: string): string[] {
  return path.split("/").slice(1).map(segment => segment.replaceAll("~1", "/").replaceAll("~0", "~"));
}

/** Whether `path` is below `parent`. */
export function isBelow(path: string, parent: string): boolean {
  return path.startsWith(parent) && path[parent.length] === "/";
}

/** Returns undefined unless the segment is the index of an item. */
export function indexIn(list: Json[], segment: string): number|undefined {
  return /^(0|[1-9]\d*)$/.test(segment) && Number(segment) < list.length ? Number(segment) : undefined;
}

export function childOf(value: Maybe, segment: string): Maybe {
  return Array.isArray(value) ? value[indexIn(value, segment) ?? value.length] : fieldOf(value, segment);
}

export function valueAt(value: Maybe, path: string): Maybe {
  return segmentsOf(path).reduce(childOf, value);
}
