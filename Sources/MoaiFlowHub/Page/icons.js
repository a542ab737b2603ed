// Icons, drawn as strokes on a 16 × 16 grid.
import {svg} from "./dom.js";

const ring = "M8 2a6 6 0 1 0 0 12A6 6 0 0 0 8 2z";

/** @type {Record<string, string>} */
const paths = {
  logo: "M4 14V4a2 2 0 0 1 2-2h4a2 2 0 0 1 2 2v10zM4 5.5h8M8 5.5V9M6.5 11.5h3",
  overview: "M2.5 2.5h4v6h-4zM9.5 2.5h4v3h-4zM2.5 11.5h4v2h-4zM9.5 8.5h4v5h-4z",
  tasks: "M2 4l1.2 1.2L5.5 3M8 4h6M2 11l1.2 1.2L5.5 10M8 11h6",
  runs: "M2 3h12v10H2zM4.5 6l2 2-2 2M8.5 10h3",
  history: `${ring}M8 5v3l2 1.5`,
  state: "M3 4c0-2.5 10-2.5 10 0s-10 2.5-10 0v8c0 2.5 10 2.5 10 0V4M3 8c0 2.5 10 2.5 10 0",
  conflicts: "M8 2.5l6 11H2zM8 7v2.5M8 11.5v.1",
  messages: "M2.5 3h11v8H7l-3 2.5V11H2.5z",
  votes: "M2 9.5h12v4H2zM4.5 9.5v-7h7v7M6.5 6l1 1 2-2",
  hub: "M2.5 2.5h11v4.5h-11zM2.5 9h11v4.5h-11zM5 4.75h.1M5 11.25h.1",
  agents: "M3 5.5h10V13H3zM8 5.5v-3M6 9v.5M10 9v.5",
  search: "M7 2.5a4.5 4.5 0 1 0 0 9a4.5 4.5 0 0 0 0-9zM10.5 10.5L14 14",
  question: `${ring}M6.3 6.5c0-2.2 3.4-2.2 3.4 0C9.7 7.8 8 7.7 8 9M8 11.2v.1`,
  bell: "M3 11.5c1-1 1-2 1-5a4 4 0 0 1 8 0c0 3 0 4 1 5zM6.8 14h2.4",
  keyboard: "M1.5 4h13v8h-13zM4.5 6.5h.1M8 6.5h.1M11.5 6.5h.1M5 9.5h6",
  file: "M4 2h5l3 3v9H4zM9 2v3h3",
  edit: "M3 13l.5-3L11 2.5 13.5 5 6 12.5z",
  plus: "M8 3v10M3 8h10",
  minus: "M3 8h10",
  close: "M4 4l8 8M12 4l-8 8",
  waiting: ring,
  ready: ring,
  leased: `${ring}M8 5a3 3 0 0 1 0 6zM9.3 6v4`,
  blocked: `${ring}M5.5 8h5`,
  dead: `${ring}M6 6l4 4M10 6l-4 4`,
  completed: `${ring}M5.5 8.2l1.8 1.8 3.2-3.8`,
  cancelled: `${ring}M4 12l8-8`
};

/**
 * Creates a decorative icon. The name of a task state gives that state's icon and color.
 * @param {string} name
 */
export function icon(name) {
  const attributes = {class: `icon icon-${name}`, viewBox: "0 0 16 16", width: 16, height: 16, "aria-hidden": "true"};
  return svg("svg", attributes, svg("path", {d: paths[name]}));
}

/**
 * Returns the favicon as a data URL: the count if it is positive, and otherwise the logo.
 * @param {number} count
 */
export function faviconUrl(count) {
  const label = {x: 8, y: 12, fill: "#fff", "text-anchor": "middle", "font-family": "sans-serif", "font-size": 11};
  const number = svg("text", {...label, "font-weight": "bold"}, count > 9 ? "9+" : count);
  const logo = svg("path", {d: paths.logo, fill: "none", stroke: "#fff", "stroke-width": 1.3});
  const background = svg("rect", {width: 16, height: 16, rx: count ? 8 : 4, fill: count ? "#c92a2a" : "#4f52c9"});
  const image = svg("svg", {viewBox: "0 0 16 16"}, background, count ? number : logo);
  return "data:image/svg+xml," + encodeURIComponent(new XMLSerializer().serializeToString(image));
}
