// One document write that a conflict rejected, and that the hub keeps until it is settled.
import {breadcrumb, emptyState, muted, viewHeader} from "./components.js";
import {h} from "./dom.js";
import {joined, plural, time} from "./format.js";
import {agentLink, keyLink, link, url, withFilters} from "./links.js";
import {settlementForm} from "./settlement.js";

/**
 * @param {Json} kept
 * @param {Context} context
 */
function createForm(kept, context) {
  const address = location.hash;
  return settlementForm(kept, context, (result) => {
    if (location.hash !== address) return;
    if (result.kind === "rejected") {
      location.replace(withFilters(url("conflicts", String(result.id)), {replaces: String(kept.id)}));
    } else {
      location.hash = url("conflicts");
    }
  });
}

/** @type {View} */
export const keptWriteView = {
  title: "Conflicts",
  async load({swarm, parts: [id], memo}) {
    if (!/^\d{1,14}$/.test(id)) return null;
    // A kept write can have megabytes and never changes, so later loads only check that it is still open.
    const loaded = memo("kept write", () => /** @type {{kept: Json | null}} */ ({kept: null}));
    if (loaded.kept) {
      const {conflicts: [newest]} = await swarm.get("/conflicts", {before: Number(id) + 1, limit: 1});
      return newest?.id === Number(id) ? loaded.kept : null;
    }
    loaded.kept = await swarm.find("unknown_conflict", `/conflicts/${id}`);
    return loaded.kept;
  },
  /** @param {Json | null} kept */
  draw(kept, context) {
    const trail = breadcrumb(url("conflicts"), "Conflicts", kept ? `Conflict ${kept.id}` : "Conflict");
    if (!kept) {
      const hint = ["It was settled, or the hub no longer keeps it. ", link(url("conflicts"), "View open conflicts")];
      return [trail, viewHeader("Refused write"), emptyState("conflicts", "This conflict is not open", hint)];
    }
    /** @type {string[]} */
    const keys = kept.keys;
    const again = "The stored value changed again, so nothing was written. Review the current conflicts.";
    return [
      trail,
      viewHeader(
          ["Refused write to ", joined(keys.slice(0, 3).map((key) => keyLink(key, 80))), keys.length > 3 && ", …"]),
      muted(
          "Written by ", agentLink(kept.agent_id), " at ", time(kept.refused_at), " · ",
          plural(kept.conflict_count, "conflict")),
      context.query.has("replaces") && h("p", {class: "callout tone-warning"}, again),
      context.memo("settlement", () => createForm(kept, context)),
    ];
  },
};
