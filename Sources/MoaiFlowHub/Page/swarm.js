// The hub, the links between agents, and replicas that work offline.
import {agentLink, duration, h, place, said, svg, time, visible} from "./dom.js";

/**
 * Agents in a circle, with their names outside of it, and who is linked with whom.
 * @param {any[]} agents
 */
function circle(agents) {
  // So great that names have room beside each other.
  const radius = Math.max(120, 2.5 * agents.length);
  const middle = radius + 130;
  const places = new Map(agents.map((agent, index) => {
    const angle = 2 * Math.PI * index / agents.length;
    return [agent.agent_id, {angle, x: middle + radius * Math.cos(angle), y: middle + radius * Math.sin(angle)}];
  }));
  const lines = agents.flatMap(
      (agent) => agent.links.filter((/** @type {string} */ other) => agent.agent_id < other && places.has(other))
                     .map((/** @type {string} */ other) => {
                       const [from, to] =
                           [/** @type {any} */ (places.get(agent.agent_id)), /** @type {any} */ (places.get(other))];
                       return svg("line", {x1: from.x, y1: from.y, x2: to.x, y2: to.y});
                     }));
  const dots = agents.map((agent) => {
    const {angle, x, y} = /** @type {any} */ (places.get(agent.agent_id));
    const name = visible(agent.agent_id);
    // A name on the left ends at its dot, and so does not stand on its head.
    const side = Math.cos(angle) < 0 ? -1 : 1;
    const turn = angle * 180 / Math.PI + (side < 0 ? 180 : 0);
    return svg(
        "a", {href: place("agents", agent.agent_id)},
        svg("circle",
            {cx: x,
             cy: y,
             r: 6,
             class: agent.health === "failed" ? "bad" :
                 agent.health === "healthy"   ? "" :
                                                "warn"}),
        svg("title", {}, `${name}: ${agent.health}`),
        svg("text", {
          x: x + side * 11,
          y: y + 4,
          "text-anchor": side < 0 ? "end" : "start",
          transform: `rotate(${turn} ${x} ${y})`
        },
            name.length > 16 ? name.slice(0, 15) + "…" : name));
  });
  return h(
      "div", {class: "scroll"},
      svg("svg", {width: 2 * middle, height: 2 * middle, role: "group", "aria-label": "Who is linked with whom"}, lines,
          dots));
}

/** Requests that wait for something to happen, or carry those that do: how long they take says nothing about the hub. */
const waiting = /\/(claim|mcp|questions|receive|reservations|sync)$/;

/**
 * Below which time so great a share of the writes was answered, as far as the buckets tell.
 * @param {string} metrics
 * @param {number} share
 */
function latency(metrics, share) {
  /** @type {Map<number, number>} */
  const buckets = new Map();
  for (const [, labels, count] of metrics.matchAll(/^http_server_request_duration_seconds_bucket\{(.*)\} (\d+)$/gm)) {
    const of = Object.fromEntries([...labels.matchAll(/(\w+)="([^"]*)"/g)].map((label) => label.slice(1)));
    if (!["POST", "PUT"].includes(of.http_request_method) || waiting.test(of.http_route)) continue;
    const bound = of.le === "+Inf" ? Infinity : Number(of.le);
    buckets.set(bound, (buckets.get(bound) ?? 0) + Number(count));
  }
  const all = buckets.get(Infinity) ?? 0;
  const found =
      [...buckets].sort((left, right) => left[0] - right[0]).find(([, count]) => all > 0 && count >= all * share);
  return found ? (found[0] === Infinity ? "over 10 s" : `at most ${found[0] * 1000} ms`) : "–";
}

/**
 * What the swarms of the hub take.
 * @param {string} metrics
 */
function size(metrics) {
  const bytes = Number(metrics.match(/^moai_flow_stored_bytes (\S+)$/m)?.[1] ?? NaN);
  return Number.isNaN(bytes) ? "–" : `${(bytes / 1e6).toFixed(1)} MB`;
}

/**
 * How far each hub has applied the journal; the first is the one that serves this page.
 * @param {any[]} hubs
 */
function hubRows(hubs) {
  const head = Math.max(...hubs.map((hub) => hub.revision));
  return hubs.map(
      (hub, index) =>
          h("tr", {class: hub.silence_ms > 10_000 ? "bad" : ""},
            h("th", {scope: "row"}, said(hub.name), index === 0 ? " (this one)" : ""), h("td", {}, hub.revision),
            h("td", {}, head - hub.revision), h("td", {}, `${Math.round(hub.silence_ms / 1000)} s`)));
}

/** @type {import("./app.js").View} */
export const overview = {
  title: "Hub",
  async load({swarm}) {
    const plain = (/** @type {string} */ path) =>
        fetch(path, {headers: {"Moai-Page": "1"}}).then((answer) => answer.text());
    const [status, topology, replicas, ready, metrics] = await Promise.all([
      swarm.get(""), swarm.get("/topology", {limit: 200}), swarm.list("/replicas", "replicas", {}, 200),
      plain("/readyz"), plain("/metrics")
    ]);
    return {status, topology, replicas, ready: JSON.parse(ready), metrics};
  },
  draw({status, topology, replicas, ready, metrics}, context) {
    const rows = [
      ["entries a second", context.mayAdminister ? context.rate() : "–"],
      ["half of the writes took", latency(metrics, 0.5)], ["99 of 100 writes took", latency(metrics, 0.99)],
      ["values", status.keys], ["size on the disk", size(metrics)], ["place in the journal", status.revision],
      ["history reaches back to", status.horizon], ["checkpoint", status.checkpoint],
      ["durability", [ready.durability, ready.durability_reason].filter(Boolean).join(": ")], ["state", ready.status],
      ["open streams", ready.streams], ["silent holders are asked after", duration(ready.settings.ask_after_ms)],
      ["they must answer within", duration(ready.settings.answer_within_ms)]
    ];
    return [
      h("h1", {}, "Hub"),
      h("table", {}, rows.map(([name, value]) => h("tr", {}, h("th", {scope: "row"}, name), h("td", {}, said(value))))),
      ...(ready.writes_fail ? [h("p", {class: "bad"}, "Writes fail: ", said(ready.writes_fail.detail, 400))] : []),
      ...(status.hubs ?
              [
                h("h2", {}, "Hubs of this swarm"),
                h("table", {},
                  h("tr", {},
                    ["hub", "place in the journal", "behind", "silent for"].map(
                        (name) => h("th", {scope: "col"}, name))),
                  hubRows(status.hubs))
              ] :
              []),
      h("h2", {}, `Links: ${topology.shape}`),
      topology.agents.length ? circle(topology.agents) : h("p", {}, "No agent is here yet."),
      h("h2", {}, "Offline replicas"),
      replicas.length ? h("table", {},
                          h("tr", {},
                            ["agent", "last seen", "writes taken", "refused, and kept for it"].map(
                                (name) => h("th", {scope: "col"}, name))),
                          replicas.map(
                              (/** @type {any} */ replica) =>
                                  h("tr", {}, h("td", {}, agentLink(replica.agent_id)),
                                    h("td", {}, time(replica.last_seen)), h("td", {}, replica.accepted_to),
                                    h("td", {},
                                      replica.refused.slice(0, 20).map(
                                          (/** @type {any} */ one) => h("p", {}, said(one.detail, 300))))))) :
                        h("p", {}, "There are none.")
    ];
  },
};
