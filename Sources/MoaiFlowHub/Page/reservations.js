// Shows file reservations, and lets the user release them.
import {agentChip, button, grow, muted, rows} from "./components.js";
import {h} from "./dom.js";
import {inline, relativeTime} from "./format.js";
import {icon} from "./icons.js";

/**
 * The files and names of a reservation. An edit reservation, `edit:TREE:FILE`, is shown as its file.
 * @param {{files?: string[], names?: string[]}} reservation
 */
export function reservedItems({files = [], names = []}) {
  return [...files, ...names.map((name) => name.replace(/^edit:[0-9a-f]{8}:/, ""))];
}

/**
 * @param {Json[]} reservations
 * @param {Context} context
 */
export function reservationList(reservations, context) {
  const items = reservations.map((reservation) => {
    const {token, purpose, lease} = reservation;
    const release = context.action((author) => {
      return context.swarm.post("/reservations/release", {agent_id: author, token, force: true});
    });
    const text =
        grow(h("code", {}, inline(reservedItems(reservation).join(", "))), purpose && muted(inline(purpose, 80)));
    // A task's reservation ends with the task's lease.
    const action = context.canWrite && !lease && button("Release", release, {"data-focus": token});
    return [icon("file"), text, action, agentChip(reservation.agent_id), relativeTime(reservation.since)];
  });
  return rows(items);
}
