// Who is at what, what is stuck, and what is asked of a person.
import {agentLink, duration, h, label, link, place, said, steps as operations, time, whole} from "./dom.js";

/** @type {Record<string, string>} */
const steps = {
  take: "took",
  change: "changed",
  release: "gave back",
  requeue: "put back",
  cancel: "cancelled"
};

/**
 * How the tasks are called that these entries added, and what the questions in them are.
 * @param {any[]} entries
 */
export function titles(entries) {
  /** @type {Map<string, string>} */
  const known = new Map();
  for (const {task, question, outcome} of entries) {
    if (question?.ask && outcome?.question?.asked) known.set(outcome.question.asked, question.ask.question);
    const ids = outcome?.task?.planned ??
        [outcome?.task?.created ?? (task?.begin ? outcome?.task?.claimed?.[0]?.id : undefined)];
    const added = task?.plan ?? [task?.create ?? task?.begin];
    ids.forEach((/** @type {string} */ id, /** @type {number} */ index) => {
      if (id && added[index]) known.set(id, label(added[index]));
    });
  }
  return known;
}

/**
 * What was written, with a way to each value.
 * @param {any[]} writes
 */
function written(writes) {
  const shown = writes.slice(0, 3).flatMap(
      (one, index) =>
          [index ? ", " : null, one.delete || one.deleted ? "deleted " : "wrote ",
           h("a", {href: place("state", "key", one.state_key)}, said(one.state_key, 60)), one.ops ? ": " : null,
           one.ops ? operations(one.ops.slice(0, 5)) : null]);
  return writes.length > 3 ? [...shown, ` and ${writes.length - 3} more`] : shown;
}

/**
 * What somebody decides to write, whole.
 * @param {any[]} writes
 */
export function decided(writes) {
  return h(
      "ul", {class: "lines"},
      writes.map(
          (one) =>
              h("li", {}, h("a", {href: place("state", "key", one.state_key)}, said(one.state_key, Infinity)),
                one.delete ? " is deleted" : [": ", operations(one.ops, Infinity)])));
}

/**
 * What an entry decided on a proposal; of one that leaves it open there is no decision in it.
 * @param {any} entry
 */
export function verdictOf({outcome}) { return outcome?.consensus?.standing ?? outcome?.consensus?.verdict ?? {}; }

/**
 * What a proposal came to, and what that wrote. Empty: it is open.
 * @param {any} verdict
 * @returns {(Node | string | null)[]}
 */
export function result({decision, applied, reason, keys}) {
  if (!decision) return [];
  const changes = keys?.map((/** @type {any} */ one) => ({state_key: one.state_key, deleted: !one.version}));
  const fate = applied ? ", and written" : applied === false ? ", and nothing was written" : null;
  return [
    decision, ...(changes ? [", and ", ...written(changes)] : [fate]), ...(reason ? [": ", said(reason, 300)] : [])
  ];
}

/**
 * A sentence for the line of time; null: nobody needs to know.
 * @param {any} entry
 * @param {Map<string, string>} known how tasks and questions are called
 * @returns {(Node | string | null)[] | null}
 */
export function sentence(entry, known) {
  const who = link("agents", entry.agent_id, h("strong", {class: "said"}, entry.agent_id));
  const named = (/** @type {string} */ id) => link("tasks", id, said(known.get(id) ?? "a task", 80));
  const outcome = entry.outcome ?? {};
  if (outcome.refusal) return [who, " was refused: ", said(outcome.refusal.detail, 120)];
  if (entry.journal) return null;
  if (entry.agent) {
    const [kind, about] = Object.entries(entry.agent)[0] ?? [];
    const agent = /** @type {any} */ (about)?.agent_id ?? entry.agent_id;
    const name = link("agents", agent, h("strong", {class: "said"}, agent));
    const words = /** @type {Record<string, string>} */ ({
      register: " is here",
      unregister: " has left",
      fail: " is silent and counts as gone; others can take its tasks",
      recover: " is back"
    });
    return kind && words[kind] ? [name, words[kind]] : null;
  }
  if (entry.task) {
    const step = Object.entries(entry.task).find(([name]) => !["lease_ms", "to"].includes(name));
    const [kind, about] = /** @type {[string, any]} */ (step ?? ["", {}]);
    const id = typeof about === "string" ? about : about?.lease?.split(".")[0];
    const task = id ? named(id) : "a task";
    switch (kind) {
      case "create":
        return [who, " added ", said(label(about), 80)];
      case "plan":
        return [who, ` planned ${about.length} tasks`];
      case "claim": {
        const taken = outcome.task?.claimed ?? [];
        return taken.length ? [who, " took ", ...taken.flatMap((/** @type {any} */ one) => [named(one.id), " "])] :
                              null;
      }
      case "complete":
        return [who, " finished ", task, ...(about.result === undefined ? [] : [": ", said(about.result, 80)])];
      case "fail":
        return [who, " failed at ", task, ": ", said(about.reason, 80)];
      case "renew":
        return null;
      case "write":
        return [who, " wrote ", said(entry.summary, 100)];
      case "begin":
        return [who, " began ", said(label(about), 80)];
      default:
        return [who, ` ${steps[kind] ?? kind} `, task];
    }
  }
  if (entry.message) {
    const sent = entry.message.send;
    return sent ?
        [who, " told ", sent[0].to === "*" ? "all" : agentLink(sent[0].to, 40), ": ", said(sent[0].body, 90)] :
        null;
  }
  if (entry.question) {
    const {ask, answer, withdraw, settle} = entry.question;
    if (ask) return [who, " asks: ", said(ask.question, 120)];
    const question = said(known.get(answer ?? withdraw ?? settle) ?? "a question", 80);
    if (answer) return [who, " answered ", said(entry.question.with, 80), " to: ", question];
    return withdraw ? [who, " withdrew: ", question] : ["Nobody answered in time: ", question];
  }
  if (entry.consensus) {
    const {propose, vote, settle, decide} = entry.consensus;
    if (propose) return [who, " proposes ", said(propose.proposal.body, 100)];
    const proposal = link("votes", vote?.proposal ?? settle ?? decide.proposal, "a proposal");
    const end = result(verdictOf(entry));
    if (!vote) return ["The vote on ", proposal, " has ended: ", ...end];
    const voted = vote.vote === "abstain" ? " abstained on " : ` voted ${vote.vote} `;
    return [who, voted, proposal, end.length ? ": " : null, ...end];
  }
  if (entry.reservation) {
    const {reserve, release, revoke} = entry.reservation;
    if (reserve) return [who, " reserved ", said(reservedThings(reserve).join(", "), 90)];
    if (revoke) return [who, " freed what another had reserved"];
    return release ? [who, " gave back what it had reserved"] : null;
  }
  if (entry.rewind) {
    const {agent_id: author, revision} = entry.rewind;
    return author ? [who, " took back writes of ", agentLink(author, 40)] :
                    [who, ` took back what revision ${revision} had written`];
  }
  if (entry.settings) return [who, " changed the settings of the swarm"];
  if (entry.writes) return [who, " ", ...written(entry.writes)];
  return [who, ` ${entry.summary}`];
}

/**
 * What stands below things that the log tells: that there are more, or what to say if there are none.
 * @param {import("./app.js").Context} context
 * @param {string | false} none
 * @returns {Node[]}
 */
export function further({isReading, lookBack, mayAdminister}, none) {
  const closed = "This needs an admin's token. Without one you see only values, as they are written.";
  if (!mayAdminister) return [h("p", {class: "quiet"}, closed)];
  if (isReading) return [h("p", {class: "quiet"}, "One moment …")];
  if (lookBack) return [h("p", {}, h("button", {click: lookBack, "data-focus": "further"}, "Look further back"))];
  return none ? [h("p", {}, none)] : [];
}

/**
 * @param {any[]} entries
 * @param {number} limit
 */
export function timeline(entries, limit) {
  /** @type {Node[]} */
  const lines = [];
  const known = titles(entries);
  for (let index = entries.length - 1; index >= 0 && lines.length < limit; index -= 1) {
    const words = sentence(entries[index], known);
    if (words) lines.push(h("li", {}, time(entries[index].appended_at), words));
  }
  return h("ul", {class: "lines"}, lines);
}

/**
 * @param {any} question
 * @param {import("./app.js").Context} context
 */
function asked(question, context) {
  const path = `/questions/${question.id}/answer`;
  const answer = (/** @type {() => string} */ text) => context.act(async (name) => {
    const {applied, reason} = await context.swarm.post(path, {agent_id: name, answer: text()});
    article.remove();
    if (applied === false)
      throw new Error(`${question.agent_id} has your answer, but what it allows was not written: ${reason}`);
  });
  const field = /** @type {HTMLInputElement} */ (
      h("input", {"aria-label": "Answer", required: true, "data-focus": `answer ${question.id}`}));
  const form =
      h("form", {class: "bar", submit: answer(() => field.value)}, field, h("button", {class: "main"}, "Answer"));
  const buttons =
      (question.choices ?? [])
          .map(
              (/** @type {string} */ choice) =>
                  h("button", {click: answer(() => choice), "data-focus": `${question.id} ${choice}`}, choice));
  const article =
      h("article", {class: "card calls"}, whole(question.question),
        h("p", {class: "quiet"}, agentLink(question.agent_id), " asks ",
          said(question.person ?? question.role ?? "anybody"), " until ", time(question.deadline),
          question.default ? [", else ", said(question.default)] : null),
        Object.entries(question.on_answer)
            .map(([choice,
                   writes]) => h("div", {class: "quiet"}, "“", said(choice, Infinity), "” writes", decided(writes))),
        context.mayWrite ? (buttons.length ? h("div", {class: "bar"}, buttons) : form) : null);
  return article;
}

/**
 * @param {any} agent
 * @param {any} data
 */
export function card(agent, data) {
  const held = agent.leases.map(
      (/** @type {any} */ {id}) =>
          data.held.find((/** @type {any} */ task) => task.id === id) ?? {id, title: "a task"});
  const files = data.reservations.filter(
      (/** @type {any} */ one) => one.agent_id === agent.agent_id && one.files.length + one.names.length > 0);
  const waiting = (/** @type {any} */ task) => {
    const count = data.outlook.holdings.find((/** @type {any} */ one) => one.task_id === task.id)?.waiting;
    return count ? h("span", {class: "quiet"}, ` – ${count} ${count === 1 ? "task waits" : "tasks wait"} for it`) :
                   null;
  };
  const isSilent = agent.silence_ms !== null && agent.silence_ms > 60000;
  // Whether a silence is too long depends on what the agent has announced: the hub knows.
  const mark = agent.health === "failed" ? "bad" : agent.stuck || agent.health !== "healthy" ? "warn" : "good";
  return h(
      "article", {class: "card"},
      h("h3", {},
        h("span", {class: mark, "aria-hidden": true},
          mark === "bad"      ? "✕ " :
              mark === "warn" ? "◐ " :
                                "● "),
        agentLink(agent.agent_id)),
      agent.status === undefined || agent.status === null ? null : h("p", {}, said(agent.status, 160)),
      held.map((/** @type {any} */ task) => h("p", {}, link("tasks", task.id, said(label(task), 90)), waiting(task))),
      held.length ?
          null :
          h("p", {class: "quiet"}, agent.health === "failed" ? "gone; others can take what it had" : "has no task"),
      files.length ? h("p", {class: "quiet"}, "has ", said(files.flatMap(reservedThings).join(", "), 120)) : null,
      h("p", {class: "quiet"}, [
        agent.stuck ? "does not get on" : null, isSilent ? `silent for ${duration(agent.silence_ms)}` : null
      ].filter(Boolean).join(" · ")));
}

/** Of each kind of things, how many the hub is asked for, and how many of them stand there. */
const asks = 1000;
const shown = {
  agents: 120,
  questions: 100,
  reservations: 100
};

/**
 * How many are left out.
 * @param {number} count
 * @param {any[]} found all that came
 */
function rest(count, found) {
  return count > 0 ? [h("p", {class: "quiet"}, `and ${found.length < asks ? "" : "at least "}${count} more`)] : [];
}

/**
 * The files and names of a reservation. An edit reservation, `edit:TREE:FILE`, is shown as its file.
 * @param {{files?: string[], names?: string[]}} reservation
 */
function reservedThings({files = [], names = []}) {
  return [...files, ...names.map((name) => name.replace(/^edit:[0-9a-f]{8}:/, ""))];
}

/**
 * What agents have for themselves. A person may take it away.
 * @param {any[]} reservations
 * @param {import("./app.js").Context} context
 */
function locks(reservations, context) {
  return h("ul", {class: "lines"}, reservations.slice(0, shown.reservations).map((one) => {
    const take = context.act(
        (name) => context.swarm.post("/reservations/release", {agent_id: name, token: one.token, force: true}));
    return h(
        "li", {}, time(one.since), said(reservedThings(one).join(", "), 160), " – ", agentLink(one.agent_id),
        one.purpose ? [" for ", said(one.purpose, 80)] : null, " ",
        context.mayWrite && !one.lease ? h("button", {click: take, "data-focus": one.token}, "Free it") : null);
  }));
}

/**
 * Names, each with a proposal in which it has no say: that never changes.
 * @type {Set<string>}
 */
const outside = new Set();

/**
 * The open votes that wait for the person's, and how many messages do.
 * @param {import("./app.js").Context} context
 */
async function wanted({swarm, person, mayWrite}) {
  const name = person();
  const notice = name ? await swarm.get(`/agents/${encodeURIComponent(name)}/notice`) : {votes: 0, messages: 0};
  const count = notice.votes;
  const names = (/** @type {any[]} */ found) => found.some((one) => one.agent_id === name);
  const found = [];
  for (let after; found.length < count && after !== null;) {
    /** @type {any} */
    const page = await swarm.get("/proposals", {open: true, limit: 100, after});
    const left = page.proposals.filter((/** @type {any} */ {id}) => !outside.has(`${name} ${id}`));
    // Only a proposal by itself names who votes.
    const proposals = await Promise.all(left.map((/** @type {any} */ {id}) => swarm.get(`/proposals/${id}`)));
    for (const {id, electorate} of proposals)
      if (!names(electorate)) outside.add(`${name} ${id}`);
    found.push(...proposals.filter(({electorate, votes}) => names(electorate) && !names(votes)));
    after = page.next;
  }
  // An agent of the name sees to its mail itself.
  const isPerson = notice.messages > 0 && mayWrite && (await swarm.agent(name ?? ""))?.capabilities.includes("person");
  return {proposals: found, messages: isPerson ? notice.messages : 0};
}

/** @type {import("./app.js").View} */
export const now = {
  title: "Now",
  async load(context) {
    const {swarm} = context;
    const [questions, {proposals, messages}, agents, held, dead, blocked, reservations, outlook] = await Promise.all([
      swarm.list("/questions", "questions", {open: true}, asks),
      wanted(context),
      swarm.list("/agents", "agents", {}, asks),
      swarm.list("/tasks", "tasks", {state: "leased"}, asks),
      swarm.get("/tasks", {state: "dead", limit: 20}),
      swarm.get("/tasks", {state: "blocked", limit: 20}),
      swarm.list("/reservations", "reservations", {}, asks),
      swarm.get("/agents/page/outlook"),
    ]);
    const name = context.person();
    const isForOthers = (/** @type {any} */ {person}) => !!name && !!person && person !== name;
    return {
      questions: questions.filter((one) => !isForOthers(one)),
      others: questions.filter(isForOthers),
      proposals,
      messages,
      agents,
      held,
      reservations,
      outlook,
      stuck: [...dead.tasks, ...blocked.tasks]
    };
  },
  draw(data, context) {
    const rank = (/** @type {any} */ agent) => agent.health === "failed" ? 0 : agent.leases.length ? 1 : 2;
    const agents = /** @type {any[]} */ (data.agents)
                       .filter((agent) => !agent.capabilities.includes("person"))
                       .sort((left, right) => rank(left) - rank(right) || (left.agent_id < right.agent_id ? -1 : 1));
    const {outlook} = data;
    const counts = [
      `${outlook.held} in progress`, `${outlook.ready} ready`, `${outlook.waiting} waiting`,
      outlook.blocked ? `${outlook.blocked} blocked` : "", outlook.dead ? `${outlook.dead} dead` : "",
      `${outlook.completed} done`
    ];
    return [
      h("h1", {}, data.questions.length + data.proposals.length ? "Asked of you" : "Nothing is asked of you"),
      ...(data.messages ? [h("p", {}, link("mail", "", `Mail for you: ${data.messages}`))] : []),
      h("div", {class: "cards"},
        data.questions.slice(0, shown.questions).map((/** @type {any} */ question) => asked(question, context)),
        data.proposals.map(
            (/** @type {any} */ proposal) => h(
                "article", {class: "card"}, h("h3", {}, link("votes", proposal.id, said(proposal.body, 200))),
                h("p", {class: "quiet"}, "a vote of ", agentLink(proposal.agent_id), ` until `, time(proposal.deadline),
                  ` · ${proposal.votes_for} for, ${proposal.votes_against} against, ${proposal.missing} missing`)))),
      ...rest(data.questions.length - shown.questions, data.questions),
      ...(data.others.length ?
              [
                h("h2", {}, "Asked of others"),
                h("ul", {class: "lines"},
                  data.others.slice(0, shown.questions)
                      .map(
                          (/** @type {any} */ one) =>
                              h("li", {}, agentLink(one.agent_id), " asks ", said(one.person), ": ",
                                said(one.question, 160)))),
                ...rest(data.others.length - shown.questions, data.others)
              ] :
              []),
      ...(data.stuck.length ?
              [
                h("h2", {class: "bad"}, "Stuck"),
                h("ul", {class: "lines"},
                  data.stuck.slice(0, 20).map(
                      (/** @type {any} */ task) =>
                          h("li", {}, link("tasks", task.id, said(label(task), 100)), ` is ${task.state}`,
                            task.failures?.length ? [": ", said(task.failures.at(-1).reason, 120)] : null)))
              ] :
              []),
      h("h2", {}, "Agents"),
      h("p", {class: "quiet"}, h("a", {href: place("tasks")}, "Tasks"), ": ", counts.filter(Boolean).join(", ")),
      agents.length ? h("div", {class: "cards"}, agents.slice(0, shown.agents).map((agent) => card(agent, data))) :
                      h("p", {}, "No agent is here yet. ", h("code", {}, "moai-flow init"),
                        " gives the agents of a project this swarm."),
      ...rest(agents.length - shown.agents, data.agents),
      ...(data.reservations.length ?
              [
                h("h2", {}, "Reserved"), locks(data.reservations, context),
                ...rest(data.reservations.length - shown.reservations, data.reservations)
              ] :
              []),
      h("h2", {}, "What happened"),
      timeline(context.entries, 40),
      ...further(context, false),
    ];
  },
};
