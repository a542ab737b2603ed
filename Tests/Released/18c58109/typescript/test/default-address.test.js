// These tests send no request, so they cannot reach a developer's hub.

import assert from "node:assert/strict";
import {test} from "node:test";

import {Hub} from "../dist/index.js";

function addresses(variable, url) {
  process.env.MOAI_FLOW_HUB = variable;
  return new Hub(url).transport.endpoints.map(endpoint => endpoint.url);
}

test("MOAI_FLOW_HUB names the hubs, unless it is empty or an address is given", () => {
  assert.deepEqual(addresses("http://a:1, http://b:2\n"), ["http://a:1", "http://b:2"]);
  assert.deepEqual(addresses(""), ["http://127.0.0.1:8420"]);
  assert.deepEqual(addresses("invalid", "http://b:2"), ["http://b:2"]);
});

test("an error names the variable and hides a password", () => {
  assert.throws(() => addresses("http://ann:secret@a"), /MOAI_FLOW_HUB is invalid: "http:..…@a"/);
});
