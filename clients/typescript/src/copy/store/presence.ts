// Tells whether the tab that writes a log is still open. A wrong answer costs time, but no edit.

import {after} from "../../abort.js";

/** How long a closing page may keep its lock, or an open one may take to respond. Opening a store can wait this long. */
const WAIT_MS = 300;

const nameOf = (writer: string) => `moaiflow-store-${writer}`;
/** A page on plain HTTP has no Web Locks. It responds on a channel instead, which a frozen or busy page cannot do. */
const webLocks = () => navigator.locks as LockManager | undefined;

/** Makes the writer count as present, until the page closes or the returned function is called. */
export async function announce(writer: string): Promise<() => void> {
  const locks = webLocks();
  if (locks) {
    return new Promise((resolve, reject) => {
      locks.request(nameOf(writer), () => new Promise<void>(release => resolve(release))).catch(reject);
    });
  }
  const channel = new BroadcastChannel(nameOf(writer));
  channel.onmessage = () => channel.postMessage("present");
  return () => channel.close();
}

export async function isPresent(writer: string): Promise<boolean> {
  const locks = webLocks();
  if (locks) {
    const timeout = new AbortController();
    const cancel = after(WAIT_MS, () => timeout.abort());
    await Promise.allSettled([locks.request(nameOf(writer), {mode: "shared", signal: timeout.signal}, cancel)]);
    // The timeout alone could also mean a slow browser.
    return locks.request(nameOf(writer), {mode: "shared", ifAvailable: true}, lock => lock === null);
  }
  const channel = new BroadcastChannel(nameOf(writer));
  const answer = new Promise<boolean>(resolve => {
    channel.onmessage = ({data}) => data === "present" && resolve(true);
    after(WAIT_MS, () => resolve(false));
  });
  channel.postMessage("ask");
  return answer.finally(() => channel.close());
}
