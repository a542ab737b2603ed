// The Conflicts view: writes that wait to be settled, and a feed of denials, rejections and lost edits.
import {describeDenial} from "./activity.js";
import {badge, emptyState, muted, rows, section, sentence, viewHeader} from "./components.js";
import {listPlaces} from "./document-patch.js";
import {h} from "./dom.js";
import {inline, joined, time} from "./format.js";
import {keptWritesSection, loadKeptWrites} from "./kept-writes.js";
import {agentLink, keyLink, link, url} from "./links.js";
import {feedFooter, filterForm, loadFeed} from "./log-controls.js";
import {refusalOf, verdictOf, writtenKeys} from "./log-entries.js";
import {describeLostEdits} from "./lost-edits.js";
import {describeDecision, describeFailedCheck, describeMergeConflict, describeRejectedEdit, describeSettlement} from "./writes.js";

/**
 * Returns a badge and a sentence, or null if the entry is listed only for its lost edits.
 * @param {Json} entry
 * @returns {Child[] | null}
 */
function describeConflict(entry) {
  const author = agentLink(entry.agent_id);
  const refusal = refusalOf(entry);
  const denial = entry.reservation?.conflict;
  if (denial) return [badge("warning", "Denied"), [author, " was denied ", describeDenial(denial)]];
  if (refusal) return [badge("danger", "Refused"), [author, describeRefusal(entry, refusal)]];
  if (entry.settles !== undefined) return [badge("good", "Settled"), [author, " ", describeSettlement(entry)]];
  const decided = writtenKeys(entry).filter((key) => key.dropped?.length).slice(0, 3).map((key) => {
    return [keyLink(key.state_key), " at ", listPlaces(key.dropped, key.dropped_count)];
  });
  if (decided.length && !entry.copy_id)
    return [badge("info", "Resolved"), [author, " kept only one side of a conflict in ", joined(decided, "; ")]];

  const verdict = verdictOf(entry);
  if (verdict.applied === false) return [badge("danger", "Refused"), inline(verdict.reason, 300)];
  return verdict.decision === "timeout" ? [badge("info", "Resolved"), describeDecision(verdict)] : null;
}

/**
 * @param {Json} entry
 * @param {Json} refusal
 */
function describeRefusal(entry, refusal) {
  const {code, detail} = refusal;
  if (code === "check_failed") return [" ", describeFailedCheck(refusal)];
  if (code === "merge_conflict") return [" ", describeMergeConflict(entry)];
  return entry.copy_id || entry.replica?.delta ? [" ", describeRejectedEdit(entry)] : [": ", inline(detail, 300)];
}

/** @param {Json} entry */
function conflictRow(entry) {
  const losses = describeLostEdits(entry);
  const [kind, text] = describeConflict(entry) ?? [badge("info", losses[0]?.label ?? "Conflict"), null];
  const lines = [text, ...losses.map((loss) => loss.text)].filter(Boolean);
  if (!lines.length) lines.push([agentLink(entry.agent_id), ": ", inline(entry.summary)]);
  const proposal = entry.outcome?.consensus?.voted ?? entry.outcome?.consensus?.decided;
  const vote = proposal && [" · ", link(url("votes", proposal), "View the vote")];
  const remedy = losses.length > 0 && muted("Use a document, so that concurrent edits are merged or kept for review.");
  return [
    kind, sentence(lines.map((line, index) => [index > 0 && h("br"), line]), vote, remedy), time(entry.appended_at)
  ];
}

/** @type {View} */
export const conflictsView = {
  title: "Conflicts",
  load: (context) => Promise.all([loadKeptWrites(context), loadFeed(context, {kind: "conflict"})]),
  /** @param {[any, import("./log.js").Feed]} data */
  draw([kept, feed], context) {
    const items = feed.entries.map(conflictRow);
    const open = keptWritesSection(kept, context);
    const hint = "Denied reservations, refused writes and lost edits appear here.";
    return [
      viewHeader("Conflicts"),
      open || (!context.isAdmin && muted("No write is waiting to be settled.")),
      // The filter form stays a child of the view, so that a redraw does not interrupt typing.
      open && section("Conflict history"),
      filterForm(context, ["agent", "from", "until"]),
      items.length > 0 && rows(items),
      feedFooter(feed, context, emptyState("conflicts", "No conflicts found", hint)),
    ];
  },
};
