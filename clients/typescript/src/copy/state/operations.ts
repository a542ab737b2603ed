// What each kind of copy holds, and how the difference between two of its values becomes operations.

import type {AppliedOperation} from "../../generated/responses.js";
import {isObject, Json, JsonObject, stringifyCanonical} from "../../json.js";
import type {CrdtType} from "../../resolution.js";
import {Container, fieldOf, isContainer, isEqual} from "../values/tree.js";

/** A document is stored as a map or a register, but its edits are merged at every level. */
export type CopyKind = CrdtType|"document";

type Integer = number|bigint;

export interface Rules {
  /** The value that an absent key shows. */
  empty: Json;
  /** The types that the key can have. */
  types: readonly CrdtType[];
  shape: string;
  fits(value: Json): boolean;
  /** Absent if edits are always sent as patches. */
  subtract?(before: Json, after: Json): AppliedOperation[];
  /** Present if the copy shows its pending edits by applying their operations to the confirmed value. */
  apply?(value: Json, operations: AppliedOperation[]): Json;
}

const narrow = (integer: bigint): Integer => Number.isSafeInteger(Number(integer)) ? Number(integer) : integer;
const texts = new WeakMap<Container, string>();

/** A text that identifies an element of a set. */
export function textOf(element: Json): string {
  if (!isContainer(element)) return stringifyCanonical(element);
  const text = texts.get(element) ?? stringifyCanonical(element);
  texts.set(element, text);
  return text;
}

const byText = (elements: Json[]) => new Map(elements.map(element => [textOf(element), element]));

const counter: Rules = {
  empty: 0,
  types: ["counter"],
  shape: "an integer, and a bigint beyond 2^53",
  fits: value => typeof value === "bigint" || Number.isSafeInteger(value),
  subtract(before: Integer, after: Integer) {
    const by = narrow(BigInt(after) - BigInt(before));
    return by === 0 ? [] : [{op: "increment", by}];
  },
  apply: (value: Integer, operations) => narrow(operations.reduce((sum, {by = 0}) => sum + BigInt(by), BigInt(value))),
};

const set: Rules = {
  empty: [],
  types: ["set"],
  shape: "an array",
  fits: Array.isArray,
  subtract(before: Json[], after: Json[]) {
    const added = byText(after);
    const operations: AppliedOperation[] = [];
    for (const element of before) {
      if (!added.delete(textOf(element))) operations.push({op: "remove", element});
    }
    for (const element of added.values()) operations.push({op: "add", element});
    return operations;
  },
  apply(value: Json[], operations) {
    if (operations.length === 0) return value;
    const elements = byText(value);
    for (const {op, element = null} of operations) {
      if (op === "add") elements.set(textOf(element), element);
      if (op === "remove") elements.delete(textOf(element));
    }
    return [...elements.values()];
  },
};

const map: Rules = {
  empty: {},
  types: ["map"],
  shape: "an object",
  fits: isObject,
  subtract(before: JsonObject, after: JsonObject) {
    const operations: AppliedOperation[] = [];
    for (const field of Object.keys(before)) {
      if (!Object.hasOwn(after, field)) operations.push({op: "remove_field", field});
    }
    for (const [field, value] of Object.entries(after)) {
      if (!isEqual(fieldOf(before, field), value)) operations.push({op: "put", field, value});
    }
    return operations;
  },
};

const register: Rules = {
  empty: null,
  types: ["register"],
  shape: "JSON",
  fits: () => true,
  subtract: (before, value) => isEqual(before, value) ? [] : [{op: "assign", value}],
};

const document: Rules = {
  empty: {},
  types: ["map", "register"],
  shape: "JSON",
  fits: () => true,
};

const RULES: Record<CopyKind, Rules> = {
  document,
  counter,
  set,
  map,
  register
};

export function rulesOf(kind: CopyKind): Rules {
  if (Object.hasOwn(RULES, kind)) return RULES[kind];
  throw new TypeError(`the type of a copy must be document, counter, set, map or register, not ${String(kind)}`);
}
