// The sidebar, the document title and the favicon.
import {byId, fill, h, visible} from "./dom.js";
import {faviconUrl, icon} from "./icons.js";
import {url} from "./links.js";

const title = {
  count: 0,
  view: "",
  project: ""
};

function updateTitle() {
  const text = [title.view, title.project, "MoaiFlow"].filter(Boolean).join(" – ");
  document.title = visible(title.count ? `(${title.count}) ${text}` : text);
}

/**
 * The views that the user's role may open. `key` is the second key of the view's shortcut.
 * @param {Context} context
 */
export function destinations({isAdmin, canWrite}) {
  const all = [
    {name: "overview", label: "Overview", key: "o", isAllowed: true},
    {name: "tasks", label: "Tasks", key: "t", isAllowed: true},
    {name: "runs", label: "Runs", key: "r", isAllowed: isAdmin},
    {name: "messages", label: "Messages", key: "m", isAllowed: canWrite},
    {name: "votes", label: "Votes", key: "v", isAllowed: true},
    {name: "state", label: "State", key: "s", isAllowed: true},
    {name: "history", label: "History", key: "h", isAllowed: isAdmin},
    {name: "conflicts", label: "Conflicts", key: "c", isAllowed: true},
    {name: "hub", label: "Hub", key: "u", isAllowed: true},
  ];
  return all.filter(({isAllowed}) => isAllowed);
}

/**
 * @param {string | undefined} project
 * @param {string} swarm
 */
export function showProject(project, swarm) {
  const names = [project, swarm === "default" ? "" : swarm].filter(Boolean);
  title.project = names.join(" / ");
  const text = h("div", {}, h("strong", {}, title.project || "MoaiFlow"), title.project && h("small", {}, "MoaiFlow"));
  fill(byId("project"), h("span", {class: "logo"}, icon("logo")), text);
  byId("favicon").setAttribute("href", faviconUrl(0));
  updateTitle();
}

/** @param {Context} context */
export function showNavigation(context) {
  const links = destinations(context).map(({name, label}) => {
    return h("a", {href: url(name), id: `nav-${name}`}, icon(name), label, h("span", {class: "unread", hidden: true}));
  });
  fill(byId("views"), links);
  const search = byId("search");
  const input = /** @type {HTMLInputElement} */ (search.querySelector("input"));
  search.hidden = false;
  search.addEventListener("submit", (event) => {
    event.preventDefault();
    const text = input.value.trim();
    if (!text) return;
    input.blur();
    const target = /^#\d+$/.test(text) ? url("tasks", text.slice(1)) : url("search", text);
    // Submitting the same text again repeats the search.
    if (location.hash === target) dispatchEvent(new Event("hashchange"));
    location.hash = target;
  });
  // The URL fragment names a view, so the link cannot jump to an anchor.
  document.querySelector(".skip")?.addEventListener("click", (event) => {
    event.preventDefault();
    byId("main").focus();
  });
}

/**
 * @param {string} name the first segment of the URL
 * @param {string} viewTitle
 */
export function markCurrentView(name, viewTitle) {
  document.querySelector("#views [aria-current]")?.removeAttribute("aria-current");
  document.getElementById(`nav-${name || "overview"}`)?.setAttribute("aria-current", "page");
  title.view = viewTitle;
  updateTitle();
}

/**
 * Shows counts in the navigation. The count of the overview also goes into the title and the favicon.
 * @param {{overview: number, messages: number, votes: number}} counts
 */
export function showCounts(counts) {
  for (const [name, count] of Object.entries(counts)) {
    const element = document.querySelector(`#nav-${name} .unread`);
    element?.toggleAttribute("hidden", count === 0);
    element?.replaceChildren(count ? String(count) : "");
  }
  if (title.count === counts.overview) return;
  title.count = counts.overview;
  byId("favicon").setAttribute("href", faviconUrl(title.count));
  updateTitle();
}
