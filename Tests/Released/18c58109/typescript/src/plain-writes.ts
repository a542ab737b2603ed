// Restores the floats in writes that are not document writes, from the value that the client last read from the key.

import type {Api} from "./api.js";
import {withPlainNumbers} from "./floats.js";
import type {Operation} from "./generated/requests.js";
import {Float, isObject, Json, stringifyCanonical} from "./json.js";

export function restoreOperations(api: Api, key: string, operations: readonly Operation[]): readonly Operation[] {
  const {originals} = api.transport;
  const before = originals.lastRead([api.swarm, key]);
  if (before === undefined || !Array.isArray(operations)) return operations;
  const elements = groupByPlainText(Array.isArray(before) ? before : []);
  return operations.flatMap((operation: Operation): Operation[] => {
    const {op, field, value, element} = operation;
    if (op === "assign") return [{...operation, value: originals.restore(value, before)}];
    if (op === "put" && isObject(before) && Object.hasOwn(before, field)) {
      return [{...operation, value: originals.restore(value, before[field])}];
    }
    const read = element === undefined ? undefined : elements.get(stringifyCanonical(element));
    if (!read) return [operation];
    return (op === "remove" ? read : read.slice(0, 1)).map(each => ({...operation, element: each}));
  });
}

/** Removes a whole number in both of its forms, because a program that reads plain numbers sees no difference. */
export function removalsOf(api: Api, element: unknown): Operation[] {
  const hasTwoForms = !api.transport.exactFloats && typeof element === "number" && Number.isSafeInteger(element);
  return (hasTwoForms ? [element, new Float(element)] : [element]).map(each => ({op: "remove", element: each}));
}

function groupByPlainText(elements: readonly Json[]): Map<string, Json[]> {
  const groups = new Map<string, Json[]>();
  for (const element of elements) {
    const text = stringifyCanonical(withPlainNumbers(element));
    groups.set(text, [...groups.get(text) ?? [], element]);
  }
  return groups;
}
