// The user's inbox.
//
// A full inbox blocks broadcasts, so the dashboard acknowledges a message as soon as it shows the message from the log.
// The tab then remembers the message as unread until the user marks it as read.
import {parse} from "./api.js";
import {unreadCounts} from "./attention.js";

export const inboxLimit = 100;

/** @type {{storageKey: string, messages: Json[]}} */
let remembered = {storageKey: "", messages: []};

/** @param {string} name */
function inboxPath(name) { return `/agents/${encodeURIComponent(name)}/inbox`; }

/** @param {Json[]} messages */
function remember(messages) {
  remembered.messages = messages;
  try {
    sessionStorage.setItem(remembered.storageKey, JSON.stringify(messages));
  } catch {
    // They exceed the storage quota, so they last only until the tab reloads.
  }
}

/** @param {Json} message */
function isRemembered({id}) { return remembered.messages.some((message) => message.id === id); }

/**
 * @param {Context} context
 * @param {Json[]} messages
 */
async function acknowledge({swarm, userName}, messages) {
  const name = userName() ?? "";
  if (messages.length) await swarm.post(`${inboxPath(name)}/ack`, {agent_id: name, ids: messages.map(({id}) => id)});
}

/**
 * Returns the oldest messages in the inbox.
 * @param {Context} context
 * @returns {Promise<Json[]>}
 */
export async function loadInbox(context) {
  const {swarm, userName} = context;
  const storageKey = `moai-unread ${swarm.path} ${userName()}`;
  if (remembered.storageKey !== storageKey) {
    remembered = {storageKey, messages: parse(sessionStorage.getItem(storageKey) ?? "[]")};
  }
  if (remembered.messages.length) {
    // The swarm may have been deleted and created again.
    const {epoch} = await swarm.get("");
    if (!remembered.messages.every(({id}) => id.startsWith(`${epoch}-`))) remember([]);
  }
  if (!(await unreadCounts(context)).messages) return [];
  return (await swarm.find("not_yours", inboxPath(userName() ?? ""), {limit: inboxLimit}))?.messages ?? [];
}

/**
 * Returns the unread messages, and acknowledges those that the user can find in the log later.
 * @param {Context} context
 * @param {Json[]} inbox
 * @param {(message: Json) => boolean} isInLog
 */
export function takeUnread(context, inbox, isInLog) {
  const arrived = inbox.filter((message) => !isRemembered(message));
  const unread = [...remembered.messages, ...arrived].slice(0, inboxLimit);
  const logged = arrived.filter(isInLog).slice(0, inboxLimit - remembered.messages.length);
  if (logged.length) remember([...remembered.messages, ...logged]);
  // If this fails, the next redraw tries again.
  acknowledge(context, inbox.filter(isRemembered)).catch(() => {});
  return unread;
}

/**
 * @param {Context} context
 * @param {Json[]} shown the messages that the user saw, which excludes any that have arrived since
 */
export async function markRead(context, shown) {
  await acknowledge(context, shown.filter((message) => !isRemembered(message)));
  remember([]);
}
