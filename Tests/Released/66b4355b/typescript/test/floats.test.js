import assert from "node:assert/strict";

import {Float} from "../dist/index.js";
import {realHub, test} from "./support/fixtures.js";

// Python sends these for 1.0, 0.0, 0.5 and 2 ** 60.
const SENT = [new Float(1), new Float(0), 0.5, 2n ** 60n];

for (const [exactFloats, expected] of [[undefined, [1, 0, 0.5, 2n ** 60n]], [true, SENT]]) {
  test(`payloads, reads and streams have the right numbers if exactFloats is ${exactFloats}`, async ({connect}) => {
    const {alice} = connect(realHub.url, {exactFloats});
    await alice.tasks.add(SENT);
    await alice.state.set("key", SENT);
    const seen = [await alice.state.get("key")];
    await alice.work(job => seen.push(job.payload), {stopWhenIdle: true});
    for await (const {changes} of alice.state.follow()) {
      seen.push(changes[0].delta.replace);
      break;
    }
    assert.deepEqual(seen, [expected, expected, expected]);
  });
}
