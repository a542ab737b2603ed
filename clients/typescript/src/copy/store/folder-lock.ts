// Node has no `flock`. These locks also end with their process, so neither a kill nor a backup leaves a stale one.

import {nodeModule} from "../../platform/node-modules.js";

/** On macOS and the BSDs, this flag makes `open` take a lock. */
const O_EXLOCK = 0x20;
/** Some versions of Node pad a shorter name, and others do not. */
const SOCKET_NAME_LENGTH = 108;

export type Unlock = () => Promise<void>;

const digestOf = (text: string) => nodeModule("node:crypto").createHash("sha256").update(text).digest("hex");
const codeOf = (error: unknown) => (error as {code?: string}).code;

/** Returns undefined if the folder is already locked. The path must have no symbolic links. */
export async function lockFolder(folder: string): Promise<Unlock|undefined> {
  const {platform} = nodeModule("node:process");
  if (platform === "win32") return holdName(`\\\\.\\pipe\\moaiflow-store-${digestOf(folder)}`);
  if (platform === "linux" || platform === "android") return lockWithSocket(folder);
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
async function lockWithSocket(folder: string): Promise<Unlock|undefined> {
  // While the folder is open, no new folder can get its inode.
  const handle = await nodeModule("node:fs/promises").open(folder, "r");
  let unlock: Unlock|undefined;
  try {
    const {dev, ino} = await handle.stat({bigint: true});
    unlock = await holdName(`\0moaiflow-folder-${digestOf(`${dev}:${ino}`)}`.padEnd(SOCKET_NAME_LENGTH, "-"));
  } finally {
    if (!unlock) await handle.close();
  }
  if (!unlock) return undefined;
  return async () => {
    await unlock?.();
    await handle.close();
  };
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
