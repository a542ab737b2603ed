// Search results, grouped by kind.
import {agentChip, count, emptyState, grow, muted, rows, section, viewHeader} from "./components.js";
import {h} from "./dom.js";
import {inline} from "./format.js";
import {icon} from "./icons.js";
import {link, url, withFilters} from "./links.js";
import {taskName} from "./task-labels.js";

const resultLimit = 100;

/** @type {{kind: string, title: string, icon: string, href: (result: Json) => string}[]} */
const groups = [
  {kind: "task", title: "Tasks", icon: "tasks", href: ({id}) => url("tasks", id)},
  {kind: "question", title: "Questions", icon: "question", href: ({id}) => url("questions", id)},
  {kind: "proposal", title: "Votes", icon: "votes", href: ({id}) => url("votes", id)},
  {
    kind: "message",
    title: "Messages",
    icon: "messages",
    href: ({agent_id: agent}) => withFilters(url("messages"), {agent})
  },
  {kind: "key", title: "State", icon: "state", href: ({id}) => url("state", "key", id)},
  {kind: "agent", title: "Agents", icon: "agents", href: ({id}) => url("agents", id)},
];

/**
 * Marks the first match in a text.
 * @param {string} text
 * @param {string} query
 */
function highlight(text, query) {
  const match = new RegExp(query.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"), "i").exec(text);
  const parts =
      match ? [text.slice(0, match.index), h("mark", {}, match[0]), text.slice(match.index + match[0].length)] : text;
  return h("span", {class: "isolate"}, parts);
}

/** @param {Context} context */
async function search({swarm, parts: [query = ""]}) {
  if (!query.trim()) return {query, results: [], more: false};
  const [{results, more}, agents] =
      await Promise.all([swarm.get("/search", {q: query, limit: resultLimit}), swarm.list("/agents", "agents")]);
  const names =
      agents.map((agent) => agent.agent_id).filter((name) => name.toLowerCase().includes(query.toLowerCase()));
  return {query, more, results: [...results, ...names.slice(0, 20).map((id) => ({kind: "agent", id, title: id}))]};
}

/** @type {View} */
export const searchView = {
  title: "Search",
  // A search reads the whole swarm, so it does not run again after every change.
  async load(context) {
    const cache = context.memo("search", () => ({data: /** @type {Json | null} */ (null)}));
    cache.data ??= await search(context);
    return cache.data;
  },
  /** @param {{query: string, results: Json[], more: boolean}} data */
  draw({query, results, more}) {
    const sections = groups.map((group) => {
      const items = results.filter(({kind}) => kind === group.kind).map((result) => {
        const title =
            link(group.href(result), highlight(group.kind === "task" ? taskName(result) : result.title, query));
        const excerpt = result.excerpt && result.excerpt !== result.title && muted(highlight(result.excerpt, query));
        return [
          icon(group.icon), grow(title, excerpt), group.kind !== "task" && result.agent_id && agentChip(result.agent_id)
        ];
      });
      return items.length > 0 && section([group.title, count(items.length)], rows(items));
    });
    const hint = "Search covers tasks, notes, failure reasons, questions, votes, messages, keys and agents.";
    return [
      viewHeader(["Results for “", inline(query), "”"]),
      results.length ? sections : emptyState("search", "No results", hint),
      more && muted(`Showing the first ${resultLimit} results. Use a longer search term to narrow them.`),
    ];
  },
};
