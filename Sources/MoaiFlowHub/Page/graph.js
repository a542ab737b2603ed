// Draws the dependency graph, with its legend and zoom controls.
import {button, iconButton} from "./components.js";
import {fill, h, svg, visible} from "./dom.js";
import {truncate} from "./format.js";
import {boxHeight, boxWidth, layOutGraph} from "./graph-layout.js";
import {icon} from "./icons.js";
import {url} from "./links.js";
import {PanZoom} from "./pan-zoom.js";
import {taskAgent} from "./task-filters.js";
import {shownState, stateLabels, taskName, taskTitle} from "./task-labels.js";

const ruler = h("canvas").getContext("2d");

/**
 * Shortens text to a width, because SVG has no text-overflow.
 * @param {string} text
 * @param {number} width
 * @param {number} fontSize
 */
function fitText(text, width, fontSize) {
  const line = visible(text.slice(0, 200).replace(/\s+/g, " "));
  if (!ruler) return truncate(line, 24);
  ruler.font = `500 ${fontSize}px ${getComputedStyle(document.body).fontFamily}`;
  let length = Math.min(line.length, 44);
  while (length > 1 && ruler.measureText(truncate(line, length)).width > width) length -= 1;
  return truncate(line, length);
}

/**
 * @param {Task} task
 * @param {{x: number, y: number}} position
 */
function box(task, {x, y}) {
  const tone = shownState(task);
  const state = stateLabels[tone];
  const details = [task.number && `#${task.number}`, state, taskAgent(task)].filter(Boolean).join(" · ");
  const label = visible(`${truncate(taskName(task), 200)}, ${state}`);
  const parts = [
    svg("title", {}, label),
    svg("rect", {width: boxWidth, height: boxHeight, rx: 8}),
    svg("text", {x: 10, y: 20}, fitText(taskTitle(task), boxWidth - 20, 13)),
    svg("g", {transform: "translate(9 27) scale(0.85)"}, icon(tone)),
    svg("text", {x: 27, y: 38, class: "details"}, fitText(details, boxWidth - 36, 11)),
  ];
  const attributes = {href: url("tasks", task.id), class: `node tone-${tone}`, "aria-label": label, "data-id": task.id};
  return svg("a", {...attributes, transform: `translate(${x} ${y})`}, parts);
}

function legend() {
  const states = Object.entries(stateLabels).map(([state, label]) => h("li", {}, icon(state), label));
  return h("ul", {class: "legend", "aria-label": "Legend"}, states, h("li", {}, "A → B: B depends on A"));
}

/** The graph stays in the document across redraws, which keeps its position and zoom. */
export class Graph {
  constructor() {
    this.signature = "";
    this.content = svg("g");
    const markerSize = {markerWidth: 7, markerHeight: 8, markerUnits: "userSpaceOnUse"};
    const arrow = svg("marker", {id: "arrow", ...markerSize, refX: 6, refY: 4}, svg("path", {d: "M0 0.5L7 4L0 7.5z"}));
    const label = "Dependency graph. Use the arrow keys to pan, plus and minus to zoom, and 0 to fit.";
    const canvas = svg("svg", {class: "canvas"}, svg("defs", {}, arrow), this.content);
    const viewport = h("div", {class: "viewport", tabindex: 0, role: "group", "aria-label": label}, canvas);
    this.panZoom = new PanZoom(viewport, this.content);

    viewport.addEventListener("pointerover", (event) => this.highlight(event.target));
    // A focus listener on an SVG element would make that element focusable.
    viewport.addEventListener("focusin", ({target}) => {
      this.highlight(target);
      if (target instanceof SVGElement && target.matches(":focus-visible")) this.panZoom.reveal(target);
    });
    const controls = [
      iconButton("minus", "Zoom out", () => this.panZoom.zoom(0.8)),
      iconButton("plus", "Zoom in", () => this.panZoom.zoom(1.25)),
      button("Fit to view", () => this.panZoom.fit()),
    ];
    const footer = h("div", {class: "graph-footer"}, legend(), h("div", {class: "actions"}, controls));
    this.element = h("div", {class: "panel graph"}, viewport, footer);
  }

  /**
   * Emphasizes the edges of the task under the pointer or with the focus.
   * @param {EventTarget | null} target
   */
  highlight(target) {
    const id = target instanceof Element ? target.closest(".node")?.getAttribute("data-id") : null;
    this.content.classList.toggle("has-highlight", Boolean(id));
    for (const edge of this.content.querySelectorAll(".edge")) {
      edge.classList.toggle("highlight", edge.getAttribute("data-from") === id || edge.getAttribute("data-to") === id);
    }
  }

  /**
   * Updates the graph if the tasks have changed, and returns it.
   * @param {Task[]} unsorted
   */
  render(unsorted) {
    // A fixed order keeps each box in its place when its state changes.
    const tasks = [...unsorted].sort((a, b) => (a.number ?? 0) - (b.number ?? 0) || (a.id < b.id ? -1 : 1));
    const signature =
        JSON.stringify(tasks.map((task) => [task.id, taskName(task), task.state, taskAgent(task), task.depends_on]));
    if (signature === this.signature) return this.element;
    this.signature = signature;
    const layout = layOutGraph(tasks);
    const edges = layout.edges.map(({from, to, path}) => {
      return svg("path", {class: "edge", d: path, "marker-end": "url(#arrow)", "data-from": from, "data-to": to});
    });
    this.content.classList.remove("has-highlight");
    fill(this.content, edges, tasks.map((task) => box(task, layout.boxes.get(task.id) ?? {x: 0, y: 0})));
    this.panZoom.resize(layout);
    return this.element;
  }
}
