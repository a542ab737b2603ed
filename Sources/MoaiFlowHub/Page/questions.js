// Questions from agents, and the controls that answer them.
import {agentChip, badge, breadcrumb, button, muted, viewHeader} from "./components.js";
import {h} from "./dom.js";
import {block, inline, relativeTime} from "./format.js";
import {agentLink, url} from "./links.js";
import {pendingWrites} from "./writes.js";

/**
 * @param {Json} question
 * @param {Context} context
 * @param {() => void} onAnswered
 */
function answerControls(question, context, onAnswered) {
  const answer = (/** @type {() => string} */ text) => context.action(async (author) => {
    const {applied, reason} =
        await context.swarm.post(`/questions/${question.id}/answer`, {agent_id: author, answer: text()});
    onAnswered();
    if (applied === false)
      throw new Error(`${question.agent_id} has your answer, but its writes were refused: ${reason}`);
  });
  /** @type {string[]} */
  const choices = question.choices ?? [];
  const buttons =
      choices.map((choice) => button(choice, answer(() => choice), {"data-focus": `${question.id} ${choice}`}));
  if (buttons.length) return h("div", {class: "toolbar"}, buttons);
  const attributes = {required: true, placeholder: "Your answer", "aria-label": "Answer", class: "grow"};
  const input = h("input", {...attributes, "data-focus": `answer ${question.id}`});
  return h(
      "form", {class: "toolbar", submit: answer(() => input.value)}, input, h("button", {class: "primary"}, "Answer"));
}

/** @param {Json} question */
function outcome({state, answer, answered_by: person}) {
  if (person) return h("div", {}, muted("Answered by ", agentLink(person)), block(answer));
  return muted(
      state === "withdrawn" ? "Withdrawn" : "Timed out", answer && [". The default applied: ", inline(answer)]);
}

/**
 * @param {Json} question
 * @param {Context} context
 */
export function questionCard(question, context) {
  const isOpen = question.state === "open";
  const recipient = question.person ?? question.role;
  const byline =
      [agentChip(question.agent_id), recipient && muted("asks ", inline(recipient)), relativeTime(question.asked_at)];
  const effects = Object.entries(question.on_answer).map(([choice, writes]) => {
    return h(
        "div", {class: "muted"}, "Answering “", inline(choice, Infinity),
        "” makes these writes:", pendingWrites(writes));
  });
  const fallback = question.default && [", then defaults to “", inline(question.default), "”"];
  const deadline = muted("Expires ", relativeTime(question.deadline), fallback);
  const controls = context.canWrite && answerControls(question, context, () => card.remove());
  const header = h("div", {class: "card-header"}, badge("info", "Question"), byline);
  const body = [block(question.question), effects, isOpen ? [controls, deadline] : outcome(question)];
  /** @type {HTMLElement} */
  const card = h("article", {class: isOpen ? "panel card highlighted" : "panel card"}, header, body);
  return card;
}

/** @type {View} */
export const questionView = {
  title: "Question",
  load: ({swarm, parts}) => swarm.get(`/questions/${encodeURIComponent(parts[0])}`),
  draw(question, context) {
    const title = ["Question from ", agentLink(question.agent_id)];
    return [breadcrumb(url("overview"), "Overview", "Question"), viewHeader(title), questionCard(question, context)];
  },
};
