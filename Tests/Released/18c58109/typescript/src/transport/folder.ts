import {MoaiFlowError} from "../errors.js";
import {nodeModule} from "../platform/node-modules.js";

// The command itself gives up after 20 s.
const OPEN_TIMEOUT_MS = 60_000;

/** The hub process that serves a data folder. */
export interface FolderHub {
  /** An absolute path. */
  folder: string;
  binary: string;
  url: string;
  /** Differs for each hub process. */
  id: string;
}

type Target = Pick<FolderHub, "folder"|"binary">;

/** Resolves the paths now, because the program may change its working directory before the hub needs a restart. */
export function targetFor(folder: string): Target {
  const {resolve} = nodeModule("node:path", "Hub.open");
  if (typeof folder !== "string" || folder === "") throw new TypeError("the folder must be a path that is not empty");
  const binary = nodeModule("node:process").env.MOAI_FLOW || "moai-flow";
  return {folder: resolve(folder), binary: binary.includes("/") ? resolve(binary) : binary};
}

/** Finds the hub of a folder, or starts one. */
export async function openFolder(target: Target, token?: string, signal?: AbortSignal): Promise<FolderHub> {
  const {readFile} = nodeModule("node:fs/promises");
  const {join} = nodeModule("node:path");
  await runOpen(target, token, signal);
  try {
    // The command has checked this file, but does not print the id.
    const {url, id} = JSON.parse(await readFile(join(target.folder, "hub.json"), "utf8")) as FolderHub;
    return {...target, url, id};
  } catch (cause) {
    throw new MoaiFlowError(`the hub for ${target.folder} has exited; see hub.log in that folder`, {cause});
  }
}

function runOpen({folder, binary}: Target, token?: string, signal?: AbortSignal): Promise<void> {
  const {execFile} = nodeModule("node:child_process");
  const inherited = nodeModule("node:process").env;
  const env = {...inherited, MOAI_FLOW_HUB: undefined, MOAI_FLOW_SWARM: undefined, MOAI_FLOW_TOKEN: token?.trim()};
  const words = ["open", "--print", "--json", "--data", folder];
  return new Promise((succeed, reject) => {
    execFile(binary, words, {env, signal, timeout: OPEN_TIMEOUT_MS}, (cause, stdout, stderr) => {
      if (!cause) return succeed();
      if (signal?.aborted) return reject(signal.reason);
      let problem = stderr.trim() || stdout.trim() || cause.message;
      if (cause.code === "ENOENT" || cause.code === "EACCES") {
        problem = `cannot run "${binary}"; install moai-flow on your PATH, or set MOAI_FLOW to its path`;
      }
      reject(new MoaiFlowError(`cannot start a hub for ${folder}: ${problem}`, {cause}));
    });
  });
}
