import type {Rejection, Update, UpdatePart} from "./messages.js";

/** Splits an update into the changes that a copy takes one after the other. */
export function partsOf({patch, parts, reset, opened, decided, rejection}: Update):
    Array<UpdatePart&{rejection?: Rejection}> {
  if (!parts || reset) return [{patch, decided, rejection}];
  // Outside an opening, an update is one entry, so its outcome covers all of its steps.
  if (!opened) return [{patch: parts.flatMap(part => part.patch), decided, rejection}];
  const all = [...parts, {patch: [], decided}];
  // A part that decides a later edit must not count the rejected ones as accepted.
  const rejecting = all.find(part => rejection && (part.decided ?? 0) >= rejection.first) ?? all.at(-1);
  return all.map(part => part === rejecting ? {...part, rejection} : part);
}
