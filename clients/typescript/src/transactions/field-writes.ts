// Finds the parts that a transaction has changed in an object, so that it need not send the others.

import {sizeOf} from "../copy/values/limits.js";
import {childOf, childPath, isEqual, isRecord, Maybe, replacedFields} from "../copy/values/tree.js";
import type {EditFields} from "../generated/requests.js";
import type {Json} from "../json.js";

// A part with more changes is sent whole, because each edit costs the hub a pass over the fields.
const MAX_EDITS = 16;
// A changed part is sent whole up to this size. A lower value makes more edits, and a higher one larger requests.
const LARGE_PART_BYTES = 16_384;

/** The edits that turn one object into another. Returns undefined unless both are objects that differ in few fields. */
export function fieldEdits(before: Maybe, after: Maybe): EditFields[]|undefined {
  if (!isRecord(before) || !isRecord(after)) return undefined;
  return editsOfChildren("", before, after, replacedFields(before, after));
}

function editsOfChildren(path: string, before: Json, after: Json, segments: string[]): EditFields[]|undefined {
  const changed = segments.filter(segment => !isEqual(childOf(before, segment), childOf(after, segment)));
  if (changed.length > MAX_EDITS) return undefined;
  return changed.flatMap(
      segment => editsAt(childPath(path, segment), childOf(before, segment), childOf(after, segment)));
}

function editsAt(path: string, before: Maybe, after: Maybe): EditFields[] {
  if (after === undefined) return [{op: "remove", path}];
  const edits = editsWithin(path, before, after);
  const isWorthSplitting = edits && edits.length <= MAX_EDITS && sizeOf(after).bytes > LARGE_PART_BYTES;
  return isWorthSplitting ? edits : [{op: "set", path, value: after}];
}

/** An index is a safe address, because the commit checks the whole key. */
function editsWithin(path: string, before: Maybe, after: Json): EditFields[]|undefined {
  if (isRecord(before) && isRecord(after)) return editsOfChildren(path, before, after, replacedFields(before, after));
  if (!Array.isArray(before) || !Array.isArray(after) || after.length < before.length) return undefined;
  const replaced = before.flatMap((item, index) => item === after[index] ? [] : [String(index)]);
  const appends = after.slice(before.length).map((value): EditFields => ({op: "append", path, value}));
  return editsOfChildren(path, before, after, replaced)?.concat(appends);
}
