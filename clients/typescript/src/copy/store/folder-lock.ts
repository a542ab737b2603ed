// Node has no `flock`. These locks also end with their process, so neither a kill nor a backup leaves a stale one.

import {sleep} from "../../abort.js";
import {nodeModule} from "../../platform/node-modules.js";

/** On macOS and the BSDs, this flag makes `open` take a lock. */
const O_EXLOCK = 0x20;
/** Some versions of Node pad a shorter name, and others do not. */
const SOCKET_NAME_LENGTH = 108;
/** Another client takes or releases the two names of a path one after the other, which these retries wait for. */
const PATH_ATTEMPTS = 5;
const PATH_PAUSE_MS = 20;

export type Unlock = () => Promise<void>;

const digestOf = (text: string) => nodeModule("node:crypto").createHash("sha256").update(text).digest("hex");
const socketName = (kind: string, id: string) => `\0moaiflow-${kind}-${digestOf(id)}`.padEnd(SOCKET_NAME_LENGTH, "-");
const codeOf = (error: unknown) => (error as {code?: string}).code;

/** Returns undefined if the folder is already locked. The path must have no symbolic links. */
export async function lockFolder(folder: string): Promise<Unlock|undefined> {
  const {platform} = nodeModule("node:process");
  if (platform === "win32") return holdName(`\\\\.\\pipe\\moaiflow-store-${digestOf(folder)}`);
  if (platform === "linux" || platform === "android") return lockWithSockets(folder);
  const {open, constants} = nodeModule("node:fs/promises");
  try {
    const handle = await open(folder, O_EXLOCK | constants.O_NONBLOCK);
    return () => handle.close();
  } catch (error) {
    if (codeOf(error) === "EAGAIN") return undefined;
    throw error;
  }
}

/** Names the lock after the folder's inode, because containers that share a network can have different volumes. */
async function lockWithSockets(folder: string): Promise<Unlock|undefined> {
  // While the folder is open, no new folder can get its inode.
  const handle = await nodeModule("node:fs/promises").open(folder, "r");
  let unlockInode: Unlock|undefined;
  let unlockPath: Unlock|undefined;
  const unlock = async () => {
    await unlockPath?.();
    await unlockInode?.();
    await handle.close();
  };
  try {
    const {dev, ino} = await handle.stat({bigint: true});
    unlockInode = await holdName(socketName("folder", `${dev}:${ino}`));
    unlockPath = unlockInode && await lockPath(folder);
    return unlockPath && unlock;
  } finally {
    if (!unlockPath) await unlock();
  }
}

/**
 * Clients up to 0.7.0 lock only the path. A newer client takes that lock too, and holds a second name to show that it
 * also locks its inode. Returns undefined if an older client has the path.
 */
async function lockPath(folder: string): Promise<Unlock|undefined> {
  const marker = socketName("newer", folder);
  for (let attempt = 1; attempt <= PATH_ATTEMPTS; attempt++) {
    const unlock = await holdName(socketName("store", folder));
    if (unlock) {
      const unmark = await holdName(marker).catch(() => undefined);
      return async () => {
        await unmark?.();
        await unlock();
      };
    }
    // The holder's folder has another inode, so it is on another volume.
    if (await isHeld(marker)) return async () => {};
    await sleep(PATH_PAUSE_MS);
  }
  return undefined;
}

/** Returns undefined if the name is taken. */
function holdName(path: string): Promise<Unlock|undefined> {
  const server = nodeModule("node:net").createServer(socket => socket.destroy());
  return new Promise((resolve, reject) => {
    server.on("error", error => codeOf(error) === "EADDRINUSE" ? resolve(undefined) : reject(error));
    server.listen({path, exclusive: true}, () => {
      server.unref();
      resolve(async () => server.close());
    });
  });
}

/** The kernel accepts the connection, so the holder's event loop may be blocked. */
function isHeld(path: string): Promise<boolean> {
  const socket = nodeModule("node:net").connect({path});
  const answer = new Promise<boolean>(resolve => {
    socket.on("connect", () => resolve(true));
    socket.on("error", error => resolve(codeOf(error) === "EAGAIN"));
  });
  return answer.finally(() => socket.destroy());
}
