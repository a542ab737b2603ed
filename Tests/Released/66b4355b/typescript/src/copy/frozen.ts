import {Float, Json, mapChildren} from "../json.js";

/** A value that is read-only at every level. */
export type Frozen<T> = T extends Float ? T : T extends Array<infer Item>? FrozenArray<Item>: FrozenObject<T>;
type FrozenObject<T> = T extends object ? {readonly[Key in keyof T]: Frozen<T[Key]>} : T;
interface FrozenArray<Item> extends ReadonlyArray<Frozen<Item>> {}

export function rejectMutation(): never {
  throw new TypeError("the value of a copy is read-only; change it with copy.edit(draft => { ... })");
}

// Object.freeze alone ignores assignments outside strict mode, and its error does not say what to do instead.
const READ_ONLY: ProxyHandler<object> = {
  set: rejectMutation,
  deleteProperty: rejectMutation,
  defineProperty: (target, key, descriptor) => Reflect.defineProperty(target, key, descriptor) || rejectMutation(),
};

/** A deep copy that throws when it is mutated. */
export function freeze(value: Json): Json {
  const frozen = Object.freeze(mapChildren(value, freeze));
  return (typeof frozen === "object" && frozen !== null ? new Proxy(frozen, READ_ONLY) : frozen) as Json;
}
