// Draws agents in a circle, with a line for each link between them.
import {h, svg} from "./dom.js";
import {truncate} from "./format.js";
import {url} from "./links.js";

/** @param {{agent_id: string, health: string, links: string[]}[]} agents */
export function topologyDiagram(agents) {
  // The radius grows with the number of agents, so that their names do not overlap.
  const radius = Math.max(70, 2.5 * agents.length);
  const center = radius + 125;
  const points = agents.map((agent, index) => {
    const angle = 2 * Math.PI * index / agents.length;
    return {...agent, angle, x: center + radius * Math.cos(angle), y: center + radius * Math.sin(angle)};
  });
  const lines = points.flatMap((from) => {
    const linked = points.filter((to) => from.agent_id < to.agent_id && from.links.includes(to.agent_id));
    return linked.map((to) => svg("line", {x1: from.x, y1: from.y, x2: to.x, y2: to.y}));
  });
  const dots = points.map(({agent_id: name, health, angle, x, y}) => {
    // Names on the left are turned around, so that they are not upside down.
    const isLeft = Math.cos(angle) < 0;
    const transform = `rotate(${angle * 180 / Math.PI + (isLeft ? 180 : 0)} ${x} ${y})`;
    const position = {x: x + (isLeft ? -11 : 11), y: y + 4, "text-anchor": isLeft ? "end" : "start", transform};
    const [tone, status] = health === "healthy" ? ["good", "Online"] :
        health === "failed"                     ? ["neutral", "Offline"] :
                                                  ["warning", "Unresponsive"];
    const parts = [
      svg("title", {}, `${name}: ${status}`), svg("circle", {cx: x, cy: y, r: 6}),
      svg("text", position, truncate(name, 16))
    ];
    return svg("a", {href: url("agents", name), class: `tone-${tone}`}, parts);
  });
  const attributes = {width: 2 * center, height: 2 * center, role: "group", "aria-label": "Links between agents"};
  return h("div", {class: "panel scroll topology"}, svg("svg", attributes, lines, dots));
}
