// Runs the cases that all clients share against the pure state of a copy. Tests/CopyVectors/README.md describes them.

import assert from "node:assert/strict";
import {readFile} from "node:fs/promises";
import {test} from "node:test";

import {CopyState} from "../dist/copy/state/copy-state.js";
import {Flushes} from "../dist/copy/state/flushes.js";
import {withLineSteps} from "../dist/copy/state/line-steps.js";
import {movePatch} from "../dist/copy/state/moving.js";
import {Outbox} from "../dist/copy/state/outbox.js";
import {applyPatch, diff, PatchMismatch} from "../dist/copy/state/patch.js";
import {Policy} from "../dist/copy/state/policy.js";
import {SyncRequests} from "../dist/copy/state/sync-requests.js";
import {resolveItems} from "../dist/copy/values/texts.js";
import {HubError, mayRecover} from "../dist/errors.js";
import {parse} from "../dist/json-parser.js";
import {stringify} from "../dist/json.js";
import {fromWire, toWire} from "../dist/wire.js";

const load = async name =>
    parse(await readFile(new URL(`../../../Tests/CopyVectors/${name}`, import.meta.url), "utf8"));
const onWire = message => parse(stringify(toWire(message)));
const {diffs, applies, misfits, whole_lines: wholeLines, moves} = await load("patches.json");
const {scripts} = await load("copies.json");

test("patches are found and applied as in the other clients", () => {
  for (const {name, texts, patch, ...values} of diffs) {
    assert.deepEqual(diff(values.old, values.new, new Policy({texts}).isTyped), patch, name);
  }
  for (const each of [...diffs, ...applies]) assert.deepEqual(applyPatch(each.old, each.patch), each.new, each.name);
  for (const each of misfits) assert.throws(() => applyPatch(each.old, each.patch), PatchMismatch, each.name);
});

test("programs see text steps as lines", () => {
  for (const each of wholeLines) assert.deepEqual(withLineSteps(each.old, each.patch), each.whole_lines, each.name);
});

test("steps move past each other as in the other clients", () => {
  for (const {name, local, foreign, collision, ...each} of moves) {
    const moved = movePatch([local], foreign);
    if (collision) {
      assert.equal(moved.isRemoval, collision === "removal", name);
      continue;
    }
    assert.deepEqual(moved, {local: [each.moved_local], foreign: each.moved_foreign ?? undefined}, name);
    assert.deepEqual(applyPatch(each.old, [local, moved.foreign ?? []].flat()), each.new, name);
    assert.deepEqual(applyPatch(each.old, [foreign, ...moved.local]), each.new, name);
  }
});

/** Plays the stream and the request loop. Each action returns its effects. */
class ScriptedCopy {
  drafts = new Map();
  isFlushed = false;
  now = 0;

  constructor(kind) {
    this.state = new CopyState("key", kind);
    this.outbox = new Outbox(this.state);
    this.flushes = new Flushes(this.state);
  }

  connect({entry}) {
    this.outbox.isOpen = false;
    this.syncs = new SyncRequests(() => this.outbox.isOpen ? this.state : undefined);
    assert.deepEqual(onWire(this.outbox.opening()), entry);
  }

  update({event}) {
    const update = fromWire(event);
    try {
      const effects = this.rejecting(() => this.state.receive(update, this.now));
      if (update.opened) this.outbox.noteOpened();
      if (update.opened) this.flushes.askAgain();
      return {...effects, lost: event.lost};
    } catch (error) {
      if (error instanceof HubError) return {fails: error.code};
      assert(error instanceof PatchMismatch, error);
      return this.disconnect();
    }
  }

  sync({request_id}) {
    this.syncs.note(request_id, ["copy"]);
  }

  edit({value, step}) {
    this.begin({});
    return this.end({value, step});
  }

  append({path, text}) {
    this.state.commitAppend({...resolveItems(this.state.shown, path), text}, this.now);
  }

  wait({ms}) {
    this.now += ms;
  }

  begin({draft}) {
    this.drafts.set(draft, this.state.beginDraft());
  }

  end({draft, value, step}) {
    try {
      this.state.commit(this.drafts.get(draft), value, this.now, step && [step]);
    } catch (error) {
      assert.match(error.message, /would exceed/);
      return {too_large: true};
    } finally {
      this.state.dropDraft(this.drafts.get(draft));
    }
  }

  flush() {
    this.flushes.add(() => this.isFlushed = true);
  }

  send({request}) {
    this.now += 20;
    const {outbox, flushes} = this;
    const asks = outbox.isOpen && flushes.hasRequest;
    if (!asks && !outbox.hasRequest) return assert.equal(request, null);
    this.answer = asks ? flushes.ask() : undefined;
    this.request = asks ? {edits: []} : outbox.request(this.now);
    assert.deepEqual(onWire({...this.request, edits: this.request.edits.map(({ageMs, ...edit}) => edit)}), request);
  }

  response({body}) {
    if (this.answer) return this.answer(body.cursor);
    this.outbox.noteAccepted(body.accepted);
  }

  error({status, code}) {
    if (!status || mayRecover(new HubError({status, code, detail: ""}, ""))) return {};
    const remedy = this.outbox.noteRefusal(this.request, status, code);
    const n = this.request.edits[0]?.n;
    if (remedy === "reject") return this.rejecting(() => this.state.decide(n, {first: n, n, code}, this.now));
    if (remedy === "reconnect") return this.disconnect();
    return remedy === "fail" ? {fails: code} : {};
  }

  disconnect() {
    this.outbox.isOpen = false;
    return {reconnects: true};
  }

  rejecting(change) {
    const numbers = this.state.pending.map(edit => edit.n);
    const {first, n: last, code} = change().rejected?.rejection ?? {};
    return {rejected: code && numbers.filter(n => first <= n && n <= last).map(n => ({n, code}))};
  }

  run(step) {
    const effects = this[step.do](step);
    this.flushes.settle();
    const confirms = [];
    for (let next; (next = this.syncs?.takeConfirmation());) confirms.push(next.requestId);
    const flushed = this.isFlushed || undefined;
    this.isFlushed = false;
    return {...effects, flushed, confirms: confirms.length > 0 ? confirms : undefined};
  }
}

for (const {name, kind, steps} of scripts) {
  test(name, () => {
    const copy = new ScriptedCopy(kind);
    for (const step of steps) {
      const effects = copy.run(step);
      for (const field of ["rejected", "too_large", "lost", "confirms", "flushed", "reconnects", "fails"]) {
        assert.deepEqual(effects[field], step[field], `${field} after ${stringify(step)}`);
      }
      if ("shown" in step) assert.deepEqual(copy.state.shown, step.shown);
    }
  });
}
