// The Messages view: the user's unread messages, and the conversations between agents.
import {registerPerson} from "./account.js";
import {agentChip, button, count, emptyState, muted, section, viewHeader} from "./components.js";
import {h} from "./dom.js";
import {block, time} from "./format.js";
import {inboxLimit, loadInbox, markRead, takeUnread} from "./inbox.js";
import {agentLink} from "./links.js";
import {feedFooter, filterForm, loadFeed} from "./log-controls.js";
import {sentMessages} from "./log-entries.js";
import {clearFields} from "./preserve.js";

/**
 * Extracts a message's position in the log, `REVISION.INDEX`, from its id.
 * @param {string | undefined} id
 */
function logPosition(id) { return id?.match(/-(\d+\.\d+)/)?.[1]; }

/**
 * Groups messages with their replies. The thread with the newest message comes first.
 * @param {Json[]} entries newest first
 */
function buildThreads(entries) {
  /** @type {Map<string | undefined, Json[]>} */
  const byPosition = new Map();
  /** @type {Set<Json[]>} */
  const threads = new Set();
  for (const entry of [...entries].reverse()) {
    sentMessages(entry).forEach((message, index) => {
      const thread = byPosition.get(logPosition(message.reply_to)) ?? [];
      thread.push({...message, from: entry.agent_id, sent_at: entry.appended_at});
      byPosition.set(`${entry.revision}.${index}`, thread);
      threads.delete(thread);
      threads.add(thread);
    });
  }
  return {threads: [...threads].reverse(), byPosition};
}

/**
 * @param {Json} message
 * @param {Child} [action]
 */
function messageItem({from, to, body, sent_at: sentAt}, action) {
  const recipient = to && muted("to ", to === "*" ? "everyone" : agentLink(to));
  return h(
      "div", {class: "message"}, h("div", {class: "card-header"}, agentChip(from), recipient, time(sentAt), action),
      block(body));
}

/** @param {Context} context */
function composer(context) {
  const to =
      h("input", {required: true, placeholder: "To (* for everyone)", "aria-label": "To", "data-focus": "message to"});
  const attributes = {required: true, placeholder: "Message", "aria-label": "Message", class: "grow"};
  const text = h("input", {...attributes, "data-focus": "message text"});
  const submit = context.action(async (author) => {
    await registerPerson(context, author);
    const recipient = to.value.trim();
    const replyTo = recipient === to.dataset.sender ? to.dataset.replyTo : undefined;
    await context.swarm.post("/messages", {agent_id: author, to: recipient, body: text.value, reply_to: replyTo});
    delete to.dataset.replyTo;
    clearFields(to, text);
  });
  const startReply = (/** @type {Json} */ message) => {
    to.value = message.from;
    Object.assign(to.dataset, {replyTo: message.id, sender: message.from});
    text.focus();
  };
  return {form: h("form", {class: "toolbar", submit}, to, text, h("button", {class: "primary"}, "Send")), startReply};
}

/**
 * @param {Json[]} unread
 * @param {Context} context
 * @param {(message: Json) => void} startReply
 */
function unreadSection(unread, context, startReply) {
  const cards = unread.map((message) => {
    const reply = button("Reply", () => startReply(message), {"data-focus": `reply ${message.id}`});
    return h("article", {class: "panel card highlighted"}, messageItem(message, reply));
  });
  const markAll = button("Mark all as read", context.action(() => markRead(context, unread)));
  const note = unread.length >= inboxLimit && muted(`Showing the oldest ${inboxLimit}. There may be more.`);
  return section(
      ["Unread", count(unread.length)], h("div", {class: "stack"}, cards), h("div", {class: "toolbar"}, markAll, note));
}

/** @type {View} */
export const messagesView = {
  title: "Messages",
  async load(context) {
    const [inbox, feed] = await Promise.all([loadInbox(context), loadFeed(context, {kind: "message"})]);
    return {inbox, feed};
  },
  draw({inbox, feed}, context) {
    const {threads, byPosition} = buildThreads(feed.entries);
    const unread = takeUnread(context, inbox, ({id}) => byPosition.has(logPosition(id)));
    const {form, startReply} = composer(context);
    const cards =
        threads.map((thread) => h("article", {class: "panel card"}, thread.map((message) => messageItem(message))));
    return [
      viewHeader("Messages"),
      context.canWrite && form,
      unread.length > 0 && unreadSection(unread, context, startReply),
      section("All messages"),
      filterForm(context, ["agent", "from", "until"]),
      h("div", {class: "stack"}, cards),
      feedFooter(feed, context, emptyState("messages", "No messages found")),
    ];
  },
};
