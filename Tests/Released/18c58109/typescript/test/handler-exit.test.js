import assert from "node:assert/strict";
import {spawn} from "node:child_process";
import {once} from "node:events";
import {text} from "node:stream/consumers";

import {collect, eventually, realHub, test} from "./support/fixtures.js";

const ENDINGS = [
  ["process.exit(2)", 2, /the handler called process.exit\(2\)/],
  ["setImmediate(() => JSON.parse('{'))", 1, /SyntaxError/],
  ["Promise.reject(new Error('not awaited'))", 1, /not awaited/],
];

for (const [statement, status, cause] of ENDINGS) {
  test(`${statement} costs only the handler's own task an attempt`, async ({swarm, alice}) => {
    await alice.tasks.addPlan(["good", "bad", "good"].map(payload => ({payload, maxAttempts: 1})));
    const program = `
      import {once} from "node:events";
      import {Hub} from "${new URL("../dist/index.js", import.meta.url)}";
      await new Hub("${realHub.url}").swarm("${swarm.name}").join("bob").work(async job => {
        await once(process.stdin, "data");
        if (job.payload === "bad") ${statement};
        await once(job.signal, "abort");
      }, {concurrency: 4});`;
    const worker = spawn(process.execPath, ["--input-type=module", "--eval", program], {timeout: 120_000});
    const ended = Promise.all([once(worker, "exit"), text(worker.stderr)]);
    await eventually(async () => (await swarm.tasks.get(3)).state === "leased" && realHub.waits());
    worker.stdin.end("go");
    const [[code], log] = await ended;
    const tasks = await collect(swarm.tasks.list());
    assert.deepEqual(tasks.map(task => [task.state, task.attempt]), [["ready", 0], ["dead", 1], ["ready", 0]]);
    assert.match(tasks[1].failures[0].reason, cause);
    assert(log.includes(`task 2: ${tasks[1].failures[0].reason}`), log);
    assert.equal(code, status);
  });
}
