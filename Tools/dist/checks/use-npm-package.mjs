// Uses the installed npm package against a hub. Usage: node use-npm-package.mjs URL
import {Hub} from "moaiflow";
import assert from "node:assert/strict";

const hub = new Hub(process.argv[2]);
const cat = hub.swarm().join("cat");
await cat.tasks.add(5);
const summary = await cat.work(job => job.payload * 2, {stopWhenIdle: true});
assert.equal(summary.completed, 1);
await hub.close();
console.log("  npm package: a worker completed a task");
