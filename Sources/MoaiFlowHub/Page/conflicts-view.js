// The Conflicts view: writes that wait to be settled, and a feed of denied, rejected and overwritten requests.
import {describeDenial} from "./activity.js";
import {badge, emptyState, muted, rows, section, sentence, viewHeader} from "./components.js";
import {listPlaces} from "./document-patch.js";
import {inline, joined, time} from "./format.js";
import {keptWritesSection, loadKeptWrites} from "./kept-writes.js";
import {agentLink, keyLink, link, url} from "./links.js";
import {feedFooter, filterForm, loadFeed} from "./log-controls.js";
import {verdictOf, writtenKeys} from "./log-entries.js";
import {describeDecision, describeMergeConflict, describeSettlement} from "./writes.js";

/**
 * Returns a badge and a sentence.
 * @param {Json} entry
 * @returns {Child[]}
 */
function describeConflict(entry) {
  const author = agentLink(entry.agent_id);
  const {refusal, consensus} = entry.outcome ?? {};
  const denial = entry.reservation?.conflict;
  if (denial) return [badge("warning", "Denied"), [author, " was denied ", describeDenial(denial)]];
  if (refusal?.code === "merge_conflict")
    return [badge("danger", "Rejected"), [author, " ", describeMergeConflict(refusal)]];
  if (refusal) return [badge("danger", "Rejected"), [author, ": ", inline(refusal.detail, 300)]];
  if (entry.settles !== undefined) return [badge("good", "Settled"), [author, " ", describeSettlement(entry)]];
  const decided = writtenKeys(entry).filter((key) => key.dropped?.length).slice(0, 3).map((key) => {
    return [keyLink(key.state_key), " at ", listPlaces(key.dropped, key.dropped_count)];
  });
  if (decided.length)
    return [badge("info", "Resolved"), [author, " kept only one side of a conflict in ", joined(decided, "; ")]];

  const proposal = consensus?.voted ?? consensus?.decided;
  const vote = proposal && [" · ", link(url("votes", proposal), "View the vote")];
  const verdict = verdictOf(entry);
  if (verdict.applied === false) return [badge("danger", "Rejected"), [inline(verdict.reason, 300), vote]];
  if (verdict.decision === "timeout") return [badge("info", "Resolved"), [describeDecision(verdict), vote]];
  const overwrites = writtenKeys(entry).filter((key) => key.overwrote?.length).map((key) => {
    /** @type {Json[]} */
    const losers = key.overwrote;
    const names = [...new Set(losers.map((loser) => loser.agent_id).filter(Boolean))];
    return [
      "a concurrent write to ", keyLink(key.state_key), names.length > 0 && [" by ", joined(names.map(agentLink))]
    ];
  });
  const text = overwrites.length ? [" overwrote ", joined(overwrites, " and ")] : [": ", inline(entry.summary)];
  return [badge("info", "Overwritten"), [author, text, vote]];
}

/** @type {View} */
export const conflictsView = {
  title: "Conflicts",
  load: (context) => Promise.all([loadKeptWrites(context), loadFeed(context, {kind: "conflict"})]),
  /** @param {[any, import("./log.js").Feed]} data */
  draw([kept, feed], context) {
    const items = feed.entries.map((entry) => {
      const [kind, text] = describeConflict(entry);
      return [kind, sentence(text), time(entry.appended_at)];
    });
    const open = keptWritesSection(kept, context);
    const hint = "Denied reservations, rejected writes and overwritten writes appear here.";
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
