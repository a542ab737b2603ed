// The only way to Node's modules. A browser cannot load a file that imports one, so the client asks for them when a
// feature needs them.

import {MoaiFlowError} from "../errors.js";

interface NodeModules {
  "node:async_hooks": typeof import("node:async_hooks");
  "node:buffer": typeof import("node:buffer");
  "node:child_process": typeof import("node:child_process");
  "node:crypto": typeof import("node:crypto");
  "node:fs": typeof import("node:fs");
  "node:fs/promises": typeof import("node:fs/promises");
  "node:http": typeof import("node:http");
  "node:https": typeof import("node:https");
  "node:module": typeof import("node:module");
  "node:net": typeof import("node:net");
  "node:path": typeof import("node:path");
  "node:process": import("node:process").Process;
  "node:stream": typeof import("node:stream");
  "node:timers/promises": typeof import("node:timers/promises");
  "node:worker_threads": typeof import("node:worker_threads");
  "node:zlib": typeof import("node:zlib");
}

type Loader = (name: string) => unknown;

let load = (globalThis as {process?: {getBuiltinModule?: Loader}}).process?.getBuiltinModule;

/** Supplies a loader on Node versions without `process.getBuiltinModule`, which came with 20.16 and 22.3. */
export function provideLoader(loader: Loader): void {
  load ??= loader;
}

export function isNode(): boolean {
  return load !== undefined;
}

/** Throws outside Node. `feature` is the subject of the error message. */
export function requireNode(feature: string): void {
  if (!load) throw new MoaiFlowError(`${feature} needs Node, and is not available in a browser`);
}

/** Returns one of Node's modules. Throws like {@link requireNode}. */
export function nodeModule<Name extends keyof NodeModules>(name: Name, feature: string = name): NodeModules[Name] {
  requireNode(feature);
  return load?.(name) as NodeModules[Name];
}
