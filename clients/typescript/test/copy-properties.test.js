// Seeded tests of the pure state of copies, and of the arithmetic behind a bound field.

import assert from "node:assert/strict";
import {test} from "node:test";

import {spliceOfInput} from "../dist/copy/binding/field.js";
import {LineEnds} from "../dist/copy/binding/line-ends.js";
import {findSplices, invert, moveChanges, movePosition} from "../dist/copy/binding/text-changes.js";
import {UndoHistory} from "../dist/copy/binding/undo-history.js";
import {CopyState} from "../dist/copy/state/copy-state.js";
import {movePatch} from "../dist/copy/state/moving.js";
import {Outbox} from "../dist/copy/state/outbox.js";
import {applyPatch, diff, PatchMismatch} from "../dist/copy/state/patch.js";
import {Ledger} from "../dist/copy/store/ledger.js";
import {Contents} from "../dist/copy/store/reading.js";
import {Recorder} from "../dist/copy/store/recorder.js";
import {applySplices} from "../dist/copy/values/splices.js";
import {seeded} from "./support/random.js";

const CHARACTERS = [..."aab é€😀😁\n\""];
const TEXTS = [{path: "/text", typed: true}, {path: "/list/*/text", typed: true}];

const randomText = (random, limit, characters = CHARACTERS) =>
    random.list(limit, () => random.pick(characters)).join("");

/** Ascending indexes between code points. */
function randomPlaces(random, text, count) {
  const characters = [...text];
  const places = Array.from({length: count}, () => random.below(characters.length + 1));
  return places.sort((first, second) => first - second).map(place => characters.slice(0, place).join("").length);
}

function randomSplices(random, text, count = 1 + random.below(3)) {
  const places = randomPlaces(random, text, 2 * count);
  return Array.from({length: count}, (_, n) => {
    const start = places[2 * n];
    return {start, end: random.below(2) ? start : places[2 * n + 1], text: randomText(random, 4)};
  });
}

seeded(20, "offsets are bytes of UTF-8, wherever the previous edit of a long text was", random => {
  let text = randomText(random, 4000);
  for (let round = 0; round < 30; round++) {
    const edited = applySplices(text, randomSplices(random, text, 1).map(each => ({...each, end: each.start})));
    const [step] = diff(text, edited, () => true);
    if (!step) continue;
    const bytes = Buffer.from(text);
    assert.equal(bytes.subarray(0, step.at) + step.new + bytes.subarray(step.at), edited);
    const at = random.below(bytes.length + 2);
    const insert = () => applyPatch(text, [{path: "", at, old: "", new: "|"}]);
    if (at > bytes.length || (bytes[at] & 0xc0) === 0x80) {
      assert.throws(insert, PatchMismatch);
    } else {
      assert.equal(insert(), `${bytes.subarray(0, at)}|${bytes.subarray(at)}`);
    }
    text = applyPatch(text, [step]);
    assert.equal(text, edited);
  }
});

/** Moves each edit past the changes that its copy had not seen, and rejects it after a collision. */
class ModelHub {
  history = [];

  constructor(value, count, valueBytes = 2 ** 20) {
    this.value = value;
    this.clients = Array.from({length: count}, () => {
      const state = new CopyState("key", "document");
      state.receive({cursor: "0-0", patch: [{path: "", new: value}], policy: {valueBytes, texts: TEXTS}});
      const outbox = new Outbox(state);
      outbox.noteOpened();
      return {state, outbox, updates: []};
    });
  }

  send(client) {
    if (!client.outbox.hasRequest) return;
    const {base, edits} = client.outbox.request(0);
    let missed = this.history.slice(Number(base.slice(2))).flat();
    for (const {n, patch, from, followsRejected} of edits) {
      let steps = from || followsRejected ? undefined : patch;
      missed = missed.flatMap(step => {
        const moved = steps && movePatch(steps, step);
        steps = moved?.local;
        return moved?.foreign ?? [];
      });
      this.value = applyPatch(this.value, steps ?? []);
      const update = {cursor: `0-${this.history.push(steps ?? [])}`, patch: steps ?? []};
      const outcome = {decided: n, rejection: steps ? undefined : {first: n, n, code: "merge_conflict"}};
      for (const each of this.clients) each.updates.push(each === client ? {...update, ...outcome} : update);
      client.outbox.noteAccepted(n);
      if (!steps) break;
    }
  }

  /** Checks that the reported steps, which a bound field follows, describe the change of the shown value. */
  deliver({state, updates}) {
    if (updates.length === 0) return undefined;
    const {shown} = state;
    const outcome = state.receive(updates.shift(), 0);
    assert.deepEqual(applyPatch(shown, outcome.steps), state.shown);
    if (state.pending.every(edit => state.previews.has(edit) || edit.followsRejected)) {
      assert.deepEqual(applyPatch(state.confirmed, state.previews.steps), state.shown);
    }
    return outcome;
  }

  settle(deliver = client => this.deliver(client)) {
    while (this.clients.some(({state, updates}) => state.pending.length + updates.length > 0)) {
      for (const client of this.clients) {
        this.send(client);
        deliver(client);
      }
    }
    for (const {state} of this.clients) assert.deepEqual(state.shown, this.value);
  }
}

seeded(60, "authors who type at once see each other, lose no key, and keep their runs whole", random => {
  const hub = new ModelHub({text: "é😀"}, 3);
  const alphabets = [[..."ab"], [..."€ü"], [..."😁🙂"]];
  const authors = new Map(hub.clients.map((client, index) => {
    return [client, {alphabet: alphabets[index], typed: "", caret: random.pick([0, 1, 3])}];
  }));
  const deliver = client => {
    const author = authors.get(client);
    let {text} = client.state.shown;
    const outcome = hub.deliver(client);
    assert.equal(outcome?.rejected, undefined);
    for (const step of outcome?.steps ?? []) {
      const start = String(Buffer.from(text).subarray(0, step.at)).length;
      author.caret = movePosition(author.caret, [{start, end: start, text: step.new}], "before");
      text = applyPatch({text}, [step]).text;
    }
    assert(client.state.pending.every(edit => client.state.previews.has(edit)));
  };
  const type = client => {
    const author = authors.get(client);
    const splice = {start: author.caret, end: author.caret, text: random.pick(author.alphabet)};
    client.state.commitSplices("/text", client.state.shown.text, [splice], 0);
    author.typed += splice.text;
    author.caret += splice.text.length;
  };
  for (let turn = 0; turn < 120; turn++) {
    random.pick([type, deliver, deliver, deliver, client => hub.send(client)])(random.pick(hub.clients));
  }
  hub.settle(deliver);
  const runs = [...authors.values()].map(author => author.typed);
  assert.equal(runs.reduce((rest, run) => rest.replace(run, ""), hub.value.text), "é😀");
  for (const run of runs) assert(hub.value.text.includes(run));
});

function randomEdit(random, value) {
  const retype = text => applySplices(text, randomSplices(random, text, 1));
  const {list, text, ...others} = value;
  const index = random.below(list.length + 1);
  const name = random.pick(["a", "b\"/"]);
  return random.pick([
    () => ({...value, text: retype(text)}),
    () => ({...value, list: list.toSpliced(index, random.below(2), ...random.list(3, () => ({text: "item"})))}),
    () => ({...value, list: list.map((item, n) => n === index ? {text: retype(item.text)} : item)}),
    () => ({...value, [name]: random.below(200)}),
    () => ({list, text, ...name in others ? {} : others}),
  ])();
}

seeded(60, "copies converge through collisions and rejections, and raise exactly at the size limit", random => {
  const limit = 80 + random.below(80);
  const size = value => Buffer.byteLength(JSON.stringify(value));
  const hub = new ModelHub({list: [{text: "one"}], text: "some text"}, 3, limit);
  const edit = ({state}) => {
    const {shown} = state;
    const edited = random.below(4) ? randomEdit(random, shown) : randomEdit(random, randomEdit(random, shown));
    const draft = state.beginDraft();
    state.dropDraft(draft);
    const isTooLarge = size(edited) > Math.max(limit, size(shown));
    if (isTooLarge) {
      assert.throws(() => state.commit(draft, edited, 0), /would exceed/);
    } else {
      state.commit(draft, edited, 0);
    }
    assert.deepEqual(state.shown, isTooLarge ? shown : edited);
  };
  const deliver = client => hub.deliver(client);
  for (let turn = 0; turn < 120; turn++) {
    random.pick([edit, deliver, deliver, client => hub.send(client)])(random.pick(hub.clients));
  }
  hub.settle();
});

seeded(30, "each prefix of a store's log restores the confirmed value, and each edit with its marks", random => {
  const hub = new ModelHub({list: [{text: "one"}], text: "some text"}, 2);
  const [stored] = hub.clients;
  const moment = {now: 0, wallMs: 0};
  const recorder = new Recorder({...stored, earlierIds: [], ownId: "a", revision: 0, refused: []}, {});
  const summaryOf =
      state => [state.confirmed, Array.from(state.replay(), ({edit,
                                                              ...values}) => [edit.n, edit.followsRejected, values])];
  let contents;
  const save = () => {
    const {index, json} = recorder.next(moment);
    if (index === 0) contents = new Contents();
    contents.apply(JSON.parse(json));
    const state = new CopyState("key", "document");
    assert.deepEqual(
        summaryOf(new Ledger(state, new Outbox(state), "b", contents, moment).state), summaryOf(stored.state));
  };
  const edit = ({state}) => state.commit(state.beginDraft(), randomEdit(random, state.shown), 0);
  const deliver = client => hub.deliver(client);
  for (let turn = 0; turn < 150; turn++) {
    random.pick([save, edit, deliver, deliver, client => hub.send(client)])(random.pick(hub.clients));
  }
});

seeded(1000, "two changes of a field converge in either order, and keep each other's insertions", random => {
  const text = randomText(random, 12);
  const marked = mark => randomSplices(random, text).map(splice => ({...splice, text: splice.text && mark}));
  const [first, second] = [marked("1"), marked("2")];
  const [movedFirst, movedSecond] = moveChanges(first, second);
  const result = applySplices(applySplices(text, second), movedFirst);
  assert.equal(applySplices(applySplices(text, first), movedSecond), result);
  assert.equal(result.replace(/\D/g, "").length, [...first, ...second].filter(splice => splice.text).length);
  assert.equal(applySplices(applySplices(text, first), invert(text, first)), text);
});

seeded(500, "the change that is found between two texts leads there, and splits no surrogate pair", random => {
  const before = randomText(random, 200);
  const after = applySplices(before, randomSplices(random, before));
  const splices = findSplices(before, after);
  assert.equal(applySplices(before, splices), after);
  assert(splices.every(({start, end, text}) => text.isWellFormed() && before.slice(start, end).isWellFormed()));
});

test("a caret between two changed places stays at its characters", () => {
  const splices = findSplices("Ship on Friday.", "Done: the plan\nShip on Friday. Then rest.");
  assert.equal(movePosition("Ship on".length, splices, "before"), "Done: the plan\nShip on".length);
});

test("the caret and the selection tell where an input was", () => {
  const cases = [
    ["aaa", "aaaa", {start: 1, end: 1}, 2, {start: 1, end: 1, text: "a"}],
    ["aaa", "aa", {start: 2, end: 2}, 1, {start: 1, end: 2, text: ""}],
    ["aaa", "aa", {start: 0, end: 0}, 0, {start: 0, end: 1, text: ""}],
    ["50", "60", {start: 0, end: 2}, 2, {start: 0, end: 2, text: "60"}],
    ["😀😀", "😀", {start: 2, end: 2}, 0, {start: 0, end: 2, text: ""}],
    ["teh cat", "the cat", {start: 7, end: 7}, 7, {start: 1, end: 3, text: "he"}],
    ["😀 b", "😁 b", undefined, 4, {start: 0, end: 2, text: "😁"}],
  ];
  for (const [before, after, selected, caret, splice] of cases) {
    assert.deepEqual(spliceOfInput(before, after, selected, caret), splice);
  }
});

seeded(2000, "an input changes the stored text as the field shows it, whatever its line ends", random => {
  const isMultiline = random.below(2) === 0;
  const lineEnds = new LineEnds(isMultiline);
  const stored = randomText(random, 10, [..."ab\r\n", "\r\n"]);
  const shown = lineEnds.shown(stored);
  const [range] = randomSplices(random, shown, 1);
  const splice = {...range, text: randomText(random, 3, isMultiline ? [..."x\n"] : ["x"])};
  const edited = applySplices(stored, [lineEnds.storedSplice(stored, splice)]);
  assert.equal(lineEnds.shown(edited), applySplices(shown, [splice]));
});

seeded(300, "undoing all input leaves exactly the other authors' text, and redoing restores it", random => {
  const history = new UndoHistory();
  let text = "";
  for (let turn = 0; turn < 20; turn++) {
    const isOwn = random.below(3) > 0;
    const [{start, end}] = randomSplices(random, text, 1);
    const splices = [isOwn ? {start, end, text: randomText(random, 3, ["a"])} : {start, end: start, text: "F"}];
    const removesForeign = text.slice(start, end).includes("F");
    if (isOwn && removesForeign) continue;
    if (isOwn) history.noteInput(text, splices, random.pick(["insertText", undefined]));
    if (!isOwn) history.noteForeign(splices);
    text = applySplices(text, splices);
  }
  const edited = text;
  for (const [direction, expected] of [["undo", edited.replaceAll("a", "")], ["redo", edited]]) {
    for (let splices; (splices = history.peek(direction));) {
      history.noteApplied(direction, text);
      text = applySplices(text, splices);
    }
    assert.equal(text, expected);
  }
});
