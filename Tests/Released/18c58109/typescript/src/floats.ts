// Lets a program work with plain numbers, without turning the `1.0` that another language wrote into `1`.

import {Float, hideFloats, isObject, Json, mapChildren, stringifyCanonical} from "./json.js";

/** A deep copy in which every {@link Float} is a plain number. */
export function withPlainNumbers(value: Json): Json {
  return value instanceof Float ? value.value : mapChildren(value, withPlainNumbers);
}

/** Like {@link withPlainNumbers}, but a request writes the numbers as floats again. See {@link hideFloats}. */
export function withHiddenFloats(value: Json): Json {
  if (value instanceof Float) return value.value;
  const copy = mapChildren(value, child => child instanceof Float ? child : withHiddenFloats(child));
  return Array.isArray(copy) || isObject(copy) ? hideFloats(copy) : copy;
}

/** Restores the floats of `original` wherever `edited` still has the same number. */
export function restoreFloats(original: Json|undefined, edited: Json): Json {
  if (original === undefined || !hasFloats(original)) return edited;
  if (original instanceof Float) return edited === original.value ? original : edited;
  if (Array.isArray(original) && Array.isArray(edited)) return restoreItems(original, edited);
  if (!isObject(original) || !isObject(edited)) return edited;
  const fields = new Map(Object.entries(original));
  return Object.fromEntries(Object.entries(edited).map(([key, item]) => [key, restoreFloats(fields.get(key), item)]));
}

export function hasFloats(value: Json): boolean {
  if (typeof value !== "object" || value === null) return false;
  return value instanceof Float || (Array.isArray(value) ? value : Object.values(value)).some(hasFloats);
}

/**
 * Pairs each item with an original: an equal one in its place, else any equal one, else the one with the same `id`,
 * else the next one left over.
 */
function restoreItems(originals: Json[], items: Json[]): Json[] {
  const before = originals.map(original => stringifyCanonical(withPlainNumbers(original)));
  // An item can have its floats already.
  const plainTexts = new Map(originals.map((original, index) => [stringifyCanonical(original), before[index]]));
  const after = items.map(stringifyCanonical).map(text => plainTexts.get(text) ?? text);
  const isInPlace = (index: number) => before.length === after.length && before[index] === after[index];
  const anyIndex = new Map(before.map((text, index) => [text, index]));
  const moved = new Map(before.map(text => [text, [] as number[]]));
  for (const [index, text] of before.entries()) {
    if (!isInPlace(index)) moved.get(text)?.push(index);
  }
  const sourceOf = (text: string) => moved.get(text)?.shift() ?? anyIndex.get(text);
  const sources = after.map((text, index) => isInPlace(index) ? index : sourceOf(text));
  const indexByID = new Map(originals.map((original, index) => [idOf(original), index]));
  indexByID.delete(undefined);
  const namesakes = items.map(item => indexByID.get(idOf(item)));
  const used = new Set(sources.map((source, index) => source ?? namesakes[index]));
  const leftOver = originals.filter((_, index) => !used.has(index)).reverse();
  return items.map((item, index) => {
    const source = sources[index];
    if (source !== undefined) return hasFloats(item) ? item : originals[source] as Json;
    const namesake = namesakes[index];
    return restoreFloats(namesake === undefined ? leftOver.pop() : originals[namesake], item);
  });
}

function idOf(item: Json): string|undefined {
  return isObject(item) && item.id !== undefined ? stringifyCanonical(withPlainNumbers(item.id)) : undefined;
}
