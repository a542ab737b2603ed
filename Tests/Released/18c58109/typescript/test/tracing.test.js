import {cp} from "node:fs/promises";
import {join} from "node:path";

import {realHub, runProgram, test} from "./support/fixtures.js";

test("a trace context reaches the handler, with a stand-in for OpenTelemetry", async ({swarm}) => {
  await cp(new URL("support/opentelemetry.js", import.meta.url), join(realHub.folder, "@opentelemetry/api/index.js"));
  const program = `
    import {check} from "${new URL("support/traced-program.js", import.meta.url)}";
    await check(new Hub("${realHub.url}").swarm("${swarm.name}").join("bob"));`;
  await runProgram(program, {NODE_PATH: realHub.folder});
});
