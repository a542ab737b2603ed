import assert from "node:assert/strict";

import {test} from "./support/fixtures.js";

const SETUP = "## Setup\n\nInstall it.\n\n### Linux\n\nUse apt.\n";
const USAGE = "## Usage\n\nRun it.\n";
const NOTES = "## Notes\n\nRun it.\n";

test("a section is read with its subsections", async ({alice: {state}}) => {
  await state.merge("book", {text: [SETUP, USAGE].join("\n")});
  assert.equal(await state.get("book", {path: "/text", section: "Setup"}), SETUP);
  assert.equal(await state.get("book", {path: "/text", section: "Other"}), undefined);
  await assert.rejects(state.read("book", {section: ""}), /section is empty/);
});

test("each edit applies to its section", async ({alice: {state}, bob}) => {
  await state.merge("guide.md", [SETUP, USAGE, NOTES].join("\n"));
  const base = await state.read("guide.md", {section: "Usage"});
  await bob.state.edit("guide.md", [
    {op: "append", section: "Setup > Linux", value: "Or dnf.\n"},
    {op: "replace_text", section: "Notes", old: "Run", new: "Read"},
  ]);
  await state.edit("guide.md", [{op: "set", section: "Usage", value: "Start it.\n"}], {base});
  const old = await state.get("guide.md", {section: "Setup"});
  assert.match(old, /Or dnf/);
  await state.edit(
      "guide.md", [{op: "remove", section: "Setup", old}, {op: "move", section: "Notes", before: "Usage"}]);
  const lines = (await state.get("guide.md")).split("\n").filter(Boolean);
  assert.deepEqual(lines, ["## Notes", "Read it.", "## Usage", "Start it."]);
});
