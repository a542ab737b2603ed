// Node has no `flock`. These locks also end with their process, so neither a kill nor a backup leaves a stale one.

import {nodeModule} from "../../platform/node-modules.js";

/** On macOS and the BSDs, this flag makes `open` take a lock. */
const O_EXLOCK = 0x20;
/** Some versions of Node pad a shorter name, and others do not. */
const SOCKET_NAME_LENGTH = 108;

export type Unlock = () => Promise<void>;

/** Returns undefined if the folder is already locked. The path must have no symbolic links. */
export async function lockFolder(folder: string): Promise<Unlock|undefined> {
  const {platform} = nodeModule("node:process");
  const name = `moaiflow-store-${nodeModule("node:crypto").createHash("sha256").update(folder).digest("hex")}`;
  try {
    if (platform === "win32") return await holdName(`\\\\.\\pipe\\${name}`);
    if (platform === "linux" || platform === "android")
      return await holdName(`\0${name}`.padEnd(SOCKET_NAME_LENGTH, "-"));
    const {open, constants} = nodeModule("node:fs/promises");
    const handle = await open(folder, O_EXLOCK | constants.O_NONBLOCK);
    return () => handle.close();
  } catch (error) {
    if (["EADDRINUSE", "EAGAIN"].includes((error as {code: string}).code)) return undefined;
    throw error;
  }
}

function holdName(path: string): Promise<Unlock> {
  const server = nodeModule("node:net").createServer(socket => socket.destroy());
  return new Promise((resolve, reject) => {
    server.on("error", reject);
    server.listen({path, exclusive: true}, () => {
      server.unref();
      resolve(async () => server.close());
    });
  });
}
