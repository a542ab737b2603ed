// Rewrites src/generated from the hub that MOAI_FLOW names. With --check, fails if that would change a file.

import {readFile, writeFile} from "node:fs/promises";

import {RealHub} from "../test/support/real-hub.js";
import {generate} from "./generate.js";

const hub = await RealHub.start();
let api;
try {
  api = await (await fetch(`${hub.url}/openapi.json`)).json();
} finally {
  await hub.close();
}

for (const [name, text] of Object.entries(generate(api))) {
  const file = new URL(`../src/generated/${name}`, import.meta.url);
  if (!process.argv.includes("--check")) {
    await writeFile(file, text);
  } else if (await readFile(file, "utf8") !== text) {
    console.error(`error: src/generated/${name} differs from the hub's API; run 'Tools/typescript generate'`);
    process.exitCode = 1;
  }
}
