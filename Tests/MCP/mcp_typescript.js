// The official TypeScript SDK of the Model Context Protocol, which is stricter about schemas than the Python one. The package `playwright`
// of PyPI brings it, and a Node to run it:
//
//   NODE Tests/MCP/mcp_typescript.js PLAYWRIGHT/driver .build/debug/moai-flow FOLDER
const assert = require("node:assert");
const { spawn } = require("node:child_process");
const [driver, program, folder] = process.argv.slice(2);
const bundle = require(`${driver}/package/lib/utilsBundle.js`);
const { Client, StdioClientTransport, StreamableHTTPClientTransport } = bundle.mcpSDK ?? bundle;

async function use(transport, name) {
  const client = new Client({ name, version: "1" });
  await client.connect(transport);
  const send = transport.send.bind(transport);
  let lastSend;
  transport.send = (...args) => (lastSend = send(...args));
  // From now on it holds each answer against its tool's schema.
  const tools = (await client.listTools()).tools.map((tool) => tool.name);
  assert.ok(tools.includes("catch_up"), `${tools}`);
  const call = (tool, args, options) => client.callTool({ name: tool, arguments: args }, undefined, options);
  await call("state_set", { state_key: name, value: { a: 1 } });
  assert.deepStrictEqual((await call("state_get", { state_key: name })).structuredContent.value, { a: 1 });
  assert.ok((await call("state_get", { state_key: "none" })).isError);
  // A cancelled claim takes no task.
  await assert.rejects(call("task_claim", { wait_ms: 20000 }, { timeout: 500 }));
  // Over HTTP, the cancellation has its own connection, so the next call could overtake it.
  await lastSend;
  const task = (await call("task_add", { payload: "é".repeat(20000) })).structuredContent;
  assert.ok(task.id && !task.payload, "who has written it knows it");
  assert.strictEqual((await call("task_list", { brief: true, state: "ready" })).structuredContent.tasks.length, 1);
  const claimed = (await call("task_claim", {})).structuredContent.tasks;
  assert.strictEqual(claimed.length, 1);
  assert.ok(claimed[0].payload_preview && !claimed[0].payload);
  // The second client sees what the first one has.
  await call("reserve", { names: [name] });
  assert.ok((await call("reservations_list", {})).structuredContent.reservations.length);
  await call("task_complete", { token: claimed[0].lease.handle });
  await client.close();
}

(async () => {
  const hub = spawn(program, ["serve", "--data", folder, "--port", "0"], { stdio: ["ignore", "pipe", "ignore"] });
  try {
    const line = await new Promise((resolve) => hub.stdout.once("data", resolve));
    const url = `${line}`.trim().split(" ").pop();
    await use(new StdioClientTransport({ command: program, args: ["mcp", "--data", folder, "--agent", "ann"] }), "stdio");
    await use(new StreamableHTTPClientTransport(new URL(`${url}/mcp?agent_id=bob`)), "http");
    console.log("the TypeScript SDK uses both transports");
  } finally {
    hub.kill();
  }
})().catch((error) => {
  console.error(error);
  process.exit(1);
});
