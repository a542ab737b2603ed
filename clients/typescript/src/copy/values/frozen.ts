import {Float, Json, mapChildren} from "../../json.js";
import {Container, isContainer} from "./tree.js";

/** A value that is read-only at every level. */
export type Frozen<T> = T extends Float ? T : T extends Array<infer Item>? FrozenArray<Item>: FrozenObject<T>;
type FrozenObject<T> = T extends object ? {readonly[Key in keyof T]: Frozen<T[Key]>} : T;
interface FrozenArray<Item> extends ReadonlyArray<Frozen<Item>> {}

export function rejectMutation(): never {
  throw new TypeError(
      "the value is read-only; change it with copy.edit(draft => { ... }), or with a transaction's edit");
}

// Object.freeze alone ignores assignments outside strict mode, and its error does not say what to do instead.
const READ_ONLY: ProxyHandler<object> = {
  set: rejectMutation,
  deleteProperty: rejectMutation,
  defineProperty: (target, key, descriptor) => Reflect.defineProperty(target, key, descriptor) || rejectMutation(),
};

const plainViews = new WeakMap<Container, Json>();
const exactViews = new WeakMap<Container, Json>();
const sources = new WeakMap<object, Container>();

/** Returns a view that throws when it is mutated. The same part of a value always has the same view. */
export function freeze(value: Json, exactFloats: boolean): Json {
  if (value instanceof Float) return exactFloats ? Object.freeze(value) : value.value;
  if (!isContainer(value)) return value;
  const views = exactFloats ? exactViews : plainViews;
  const known = views.get(value);
  if (known) return known;
  const frozen = Object.freeze(mapChildren(value, child => freeze(child, exactFloats)));
  const view = new Proxy(frozen as object, READ_ONLY) as Container;
  views.set(value, view);
  sources.set(view, value);
  return view;
}

/** Returns the exact value behind a view, or undefined for any other object. */
export function sourceOfView(view: object): Container|undefined {
  return sources.get(view);
}
