// The Conflicts view: denied reservations, rejected writes and overwritten writes.
import {describeDenial} from "./activity.js";
import {badge, emptyState, rows, sentence, viewHeader} from "./components.js";
import {inline, joined, time} from "./format.js";
import {agentLink, keyLink, link, url} from "./links.js";
import {feedFooter, filterForm, loadFeed} from "./log-controls.js";
import {verdictOf, writtenKeys} from "./log-entries.js";
import {describeDecision} from "./writes.js";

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
  if (refusal) return [badge("danger", "Rejected"), [author, ": ", inline(refusal.detail, 300)]];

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
  load: (context) => loadFeed(context, {kind: "conflict"}),
  /** @param {import("./log.js").Feed} feed */
  draw(feed, context) {
    const items = feed.entries.map((entry) => {
      const [kind, text] = describeConflict(entry);
      return [kind, sentence(text), time(entry.appended_at)];
    });
    const hint = "Denied reservations, rejected writes and overwritten writes appear here.";
    return [
      viewHeader("Conflicts"),
      filterForm(context, ["agent", "from", "until"]),
      items.length > 0 && rows(items),
      feedFooter(feed, context, emptyState("conflicts", "No conflicts found", hint)),
    ];
  },
};
