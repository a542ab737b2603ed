// Shows the parts of a document at which a merge had to guess.
import {badge, growingList, muted} from "./components.js";
import {placeOf} from "./document-patch.js";
import {h} from "./dom.js";
import {inline, truncate} from "./format.js";
import {keyLink} from "./links.js";
import {valueText} from "./value-display.js";

/** The number of parts to show before the user asks for more. */
const firstPage = 3;
/** The hub shortens a part to about this many bytes. */
const valueLimit = 2000;

/** @type {Record<string, string>} */
const reasons = {
  both_changed: "Both sides changed this, and neither wrote the result.",
  parent_changed: "One side renamed or moved a section or item while the other edited inside it.",
  same_number: "Both sides changed a number here in the same way, which counts once."
};

/** @param {Json} part */
function partRow(part) {
  const place = [part.state_key && [keyLink(part.state_key, 60), " "], h("code", {}, inline(placeOf(part)))];
  const value = h("pre", {}, truncate(valueText(part.value), valueLimit));
  return h("li", {}, muted(place, " · ", reasons[part.reason] ?? inline(part.reason)), value);
}

/**
 * Returns false if the merge did not guess.
 * @param {Json[]} [parts] each is shown with its `state_key`, if it has one
 */
export function combinedParts(parts = []) {
  if (!parts.length) return false;
  const heading = h("p", {}, badge("warning", "Combined"), " The merge had to guess here. Check the result.");
  return h("div", {class: "combined"}, heading, growingList(h("ul", {}), parts, partRow, firstPage));
}
