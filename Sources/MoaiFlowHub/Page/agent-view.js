// One agent: its current work and its history.
import {activityList} from "./activity.js";
import {agentCard} from "./agent-card.js";
import {Problem} from "./api.js";
import {breadcrumb, emptyState, muted, section, viewHeader} from "./components.js";
import {inline} from "./format.js";
import {url} from "./links.js";
import {feedFooter, filterForm, loadFeed} from "./log-controls.js";
import {revertAgentButton} from "./rewind.js";

/**
 * Returns null if the agent is not registered. Some authors, such as `operator`, have a name that no agent can have.
 * @param {Context} context
 * @param {string} name
 */
async function findAgent({swarm}, name) {
  try {
    return await swarm.agent(name);
  } catch (error) {
    if (error instanceof Problem && error.status === 422) return null;
    throw error;
  }
}

/** @type {View} */
export const agentView = {
  title: "Agent",
  async load(context) {
    const {swarm, parts: [name]} = context;
    const [agent, reservations, {holdings}, feed] = await Promise.all([
      findAgent(context, name),
      swarm.list("/reservations", "reservations"),
      swarm.get("/agents/page/outlook"),
      loadFeed(context, {agent: name}),
    ]);
    return {name, agent, work: {tasks: [], reservations, holdings}, feed};
  },
  draw({name, agent, work, feed}, context) {
    const unregistered =
        muted("Not registered. This name belongs to a person, the operator or an agent that has left.");
    return [
      breadcrumb(url("overview"), "Overview", "Agent"),
      viewHeader(inline(name), revertAgentButton(name, context)),
      agent ? agentCard(agent, work, context) : unregistered,
      section("Activity"),
      filterForm(context, ["task", "key", "from", "until"]),
      activityList(feed.entries, context, {canRevert: true}),
      feedFooter(feed, context, emptyState("history", "No activity found")),
    ];
  },
};
