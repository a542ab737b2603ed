// Lists the rejected document writes that wait to be settled.
import {avatar, button, grow, muted, rows, section} from "./components.js";
import {listPlaces} from "./document-patch.js";
import {h} from "./dom.js";
import {joined, plural, time} from "./format.js";
import {agentLink, keyLink, url} from "./links.js";

const pageSize = 25;

/**
 * @param {Context} context
 * @param {string} [key] lists only the writes to this key
 */
export function loadKeptWrites({swarm, memo}, key) {
  const {limit} = memo("kept writes", () => ({limit: pageSize}));
  return swarm.get("/conflicts", {state_key: key, limit});
}

/** @param {Json} kept */
function keptWriteRow(kept) {
  /** @type {string[]} */
  const keys = kept.keys;
  const names = [joined(keys.slice(0, 3).map((key) => keyLink(key, 60))), keys.length > 3 && ", …"];
  const places =
      muted(plural(kept.conflict_count, "conflict"), " at ", listPlaces(kept.conflicts, kept.conflict_count));
  const review = h("a", {href: url("conflicts", String(kept.id)), class: "review"}, "Review");
  return [
    avatar(kept.agent_id), grow(agentLink(kept.agent_id), " could not write ", names, places), review,
    time(kept.refused_at)
  ];
}

/**
 * Returns false if no write is waiting.
 * @param {{conflicts: Json[], next: number | null}} page
 * @param {Context} context
 */
export function keptWritesSection({conflicts, next}, {memo, refresh}) {
  const showMore = () => {
    const paging = memo("kept writes", () => ({limit: pageSize}));
    // The hub keeps at most 1,000 writes.
    paging.limit = Math.min(1000, paging.limit * 2);
    refresh();
  };
  const more = next !== null && h("p", {class: "feed-footer"}, button("Show more open conflicts", showMore));
  return conflicts.length > 0 && section("Open conflicts", rows(conflicts.map(keptWriteRow)), more);
}
