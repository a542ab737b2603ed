import assert from "node:assert/strict";
import {buffer} from "node:stream/consumers";

import {Float} from "../dist/index.js";
import {collect, deferred, range, realHub, test} from "./support/fixtures.js";

const store = (member, values) =>
    member.state.batch(Object.entries(values).map(([stateKey, merge]) => ({stateKey, merge})));
const valuesOf = (swarm, ...keys) => Promise.all(keys.map(key => swarm.state.get(key)));
const increment = (member, key, path) => member.state.edit(key, [{op: "increment", path}]);

const transfer = (from, to) => async tx => {
  const [source, target] = await Promise.all([tx.edit(from), tx.edit(to)]);
  source.value.balance -= 1;
  target.value.balance += 1;
};

/** Wraps a function, and counts its runs in `runs`. The first run awaits `interfere` before it returns. */
function disturbed(change, interfere) {
  const wrapped = async tx => {
    const result = await change(tx);
    if (++wrapped.runs === 1) await interfere();
    return result;
  };
  wrapped.runs = 0;
  return wrapped;
}

test("one seat is sold once", async ({swarm, alice}) => {
  await store(alice, {seats: {sold: {}}, prices: {standard: 30}});
  const book = name => swarm.join(name).state.transact(async tx => {
    const seats = await tx.edit("seats");
    if (seats.value.sold["12A"]) return "sold out";
    seats.value.sold["12A"] = name;
    const orders = await tx.edit("orders", {initial: []});
    orders.value.push({name, price: await tx.read("prices", {path: "/standard"})});
    return name;
  });
  const [buyer, ...others] = (await Promise.all(["ada", "bob", "cy", "di"].map(book))).sort();
  assert.deepEqual(others, ["sold out", "sold out", "sold out"]);
  assert.deepEqual(await valuesOf(swarm, "seats", "orders"), [{sold: {"12A": buyer}}, [{name: buyer, price: 30}]]);
});

// With many checks, a read first goes without them.
for (const earlierReads of [0, 9]) {
  test(`a function never sees a torn state after ${earlierReads} other reads`, async fixture => {
    const {alice, bob, connect, proxy} = fixture;
    await store(alice, {a: {balance: 5}, b: {balance: 5}});
    let transfers = 0;
    const {url, bodies} = await proxy(async request => {
      if (request.url.endsWith("/b/read") && transfers++ === 0) await bob.state.transact(transfer("a", "b"));
    });
    const seen = [];
    await connect(url).alice.state.transact(async tx => {
      await Promise.all(range(earlierReads).map(n => tx.read(`absent-${n}`)));
      // Even a function that hides the error runs again.
      const accounts = await Promise.all([tx.read("a"), tx.read("b")]).catch(() => []);
      seen.push(accounts.map(account => account.balance));
    });
    assert.deepEqual([seen, bodies("/batch")], [[[], [4, 6]], []]);
  });
}

test("a key that is deleted between two reads does not tear the state", async ({alice, bob}) => {
  await store(alice, {a: {balance: 5}, b: {balance: 5}});
  const closeAccount = async tx => {
    await tx.increment("a", {path: "/balance", by: await tx.read("b", {path: "/balance"})});
    await tx.remove("b");
  };
  const total = await alice.state.transact(async tx => {
    await Promise.all(range(9).map(n => tx.read(`absent-${n}`)));
    const first = await tx.read("a");
    if (first.balance === 5) await bob.state.transact(closeAccount);
    return first.balance + ((await tx.read("b"))?.balance ?? 0);
  });
  assert.equal(total, 10);
});

test("a commit applies once, even if its first request arrives after the next run", async fixture => {
  const {swarm, alice, connect, proxy} = fixture;
  await store(alice, {a: {balance: 5}, b: {balance: 5}});
  let delayed;
  const {url, requests} = await proxy(async (request, response) => {
    if (delayed || !request.url.endsWith("/batch")) return false;
    delayed = request;
    await increment(alice, "a", "/balance");
    return response.destroy();
  });
  await connect(url).bob.state.transact(transfer("a", "b"));
  const keys = requests.filter(each => each.url.endsWith("/batch")).map(each => each.headers["idempotency-key"]);
  assert.deepEqual(keys.map(key => key === keys[0]), [true, true, false]);
  // The checks of the delayed request would pass again.
  await alice.state.transact(tx => tx.set("b", {balance: 5}));
  const headers = {"content-type": "application/json", "idempotency-key": keys[0]};
  const {status} = await fetch(realHub.url + delayed.url, {method: "POST", headers, body: delayed.text});
  assert.deepEqual([status, ...await valuesOf(swarm, "a", "b")], [412, {balance: 5}, {balance: 5}]);
});

test("a function does not run again after a lost response or an unknown outcome", async fixture => {
  const {swarm, alice, connect, proxy} = fixture;
  await store(alice, {a: {balance: 5}, b: {balance: 5}});
  let losses;
  const {url} = await proxy(async (request, response, ask) => {
    if (!request.url.endsWith("/batch") || losses-- <= 0) return false;
    await buffer(await ask());
    return response.destroy();
  });
  const change = disturbed(transfer("a", "b"), () => {});
  losses = 1;
  await connect(url).bob.state.transact(change);
  losses = 1;
  await assert.rejects(connect(url, {patienceMs: 0}).bob.state.transact(change), {mayHaveApplied: true});
  assert.deepEqual([change.runs, ...await valuesOf(swarm, "a", "b")], [2, {balance: 3}, {balance: 7}]);
});

test("a check needs no right to write, and covers an unchanged or absent key", async ({swarm, alice, bob}) => {
  await swarm.setPolicy({pattern: "prices", writers: ["bob"]});
  const order = async tx => tx.append("orders", await tx.read("prices", {path: "/standard"}) ?? "unknown");
  for (const price of [30, 40]) {
    const change = disturbed(order, () => bob.state.transact(tx => tx.set("prices", {standard: price})));
    await alice.state.transact(change);
    assert.equal(change.runs, 2);
  }
  assert.deepEqual(await swarm.state.get("orders"), [30, 40]);
  assert.deepEqual((await collect(swarm.state.history("prices"))).map(event => event.agentId), ["bob", "bob"]);
});

test("beside a busy field, a whole key runs out of attempts and a path commits", async ({swarm, alice, bob}) => {
  await store(alice, {chat: {title: "Draft", tokens: 0}});
  const beside = change => async tx => {
    await change(tx);
    await increment(bob, "chat", "/tokens");
  };
  const whole = beside(async tx => (await tx.edit("chat")).value.title = "Whole");
  const advice = {code: "check_failed", message: /after 3 attempts, so open a path instead of the whole key/};
  await assert.rejects(alice.state.transact(whole, {attempts: 3}), advice);
  await alice.state.transact(beside(tx => tx.set("chat", "Part", {path: "/title"})), {attempts: 1});
  assert.deepEqual(await swarm.state.get("chat"), {title: "Part", tokens: 4});
});

test("several paths of one key work together, and an index checks the whole list", async ({swarm, alice, bob}) => {
  await store(alice, {plan: {steps: [{id: "a", n: 0}, {id: "b", n: 0}, {id: "c"}], old: 1}});
  const otherItem = () => increment(bob, "plan", "/steps/id=b/n");
  const byId = disturbed(async tx => {
    (await tx.edit("plan", {path: "/steps/id=a"})).value.n += 1;
    await tx.remove("plan", {path: "/steps/id=c"});
    await tx.set("plan", {id: "d"}, {path: "/steps/id=d"});
    await tx.remove("plan", {path: "/old"});
    await tx.set("plan", "ada", {path: "/meta/owner"});
  }, otherItem);
  const byIndex = disturbed(async tx => (await tx.edit("plan", {path: "/steps/0/n"})).value += 10, otherItem);
  await alice.state.transact(byId);
  await alice.state.transact(byIndex);
  assert.deepEqual([byId.runs, byIndex.runs], [1, 2]);
  const steps = [{id: "a", n: 11}, {id: "b", n: 2}, {id: "d"}];
  assert.deepEqual(await swarm.state.get("plan"), {steps, meta: {owner: "ada"}});
});

test("a key has one draft, which a part and its parent share in any order", async ({swarm, alice}) => {
  await store(alice, {plan: {meta: {owner: "nobody", unknown: 1}, steps: [], n: 1}});
  await alice.state.transact(async tx => {
    const {value: meta} = await tx.edit("plan", {path: "/meta"});
    const count = await tx.edit("plan", {path: "/n"});
    meta.owner = "ada";
    const [plan, again, steps] =
        await Promise.all([tx.edit("plan"), tx.edit("plan"), tx.edit("plan", {path: "/steps"})]);
    assert.equal(plan, again);
    assert.equal(plan.value.meta, meta);
    meta.title = "Launch";
    count.value += 1;
    plan.value.n *= 10;
    steps.value.push(count.value);
    assert.deepEqual(await tx.read("plan", {path: "/steps"}), [20]);
  });
  const meta = {owner: "ada", title: "Launch", unknown: 1};
  assert.deepEqual(await swarm.state.get("plan"), {meta, steps: [20], n: 20});
});

test("append and increment check nothing, unless the function reads that part", async ({swarm, alice, bob}) => {
  const add = async tx => {
    await tx.append("log", "line", {path: "/lines"});
    await tx.increment("log", {path: "/n"});
    await tx.increment("total", {by: 5});
  };
  const blind = disturbed(add, () => bob.state.transact(add));
  await alice.state.transact(blind);
  const reading = disturbed(tx => add(tx).then(() => tx.read("log")), () => bob.state.transact(add));
  const log = {lines: ["line", "line", "line", "line"], n: 4};
  assert.deepEqual(await alice.state.transact(reading), log);
  assert.deepEqual([blind.runs, reading.runs, ...await valuesOf(swarm, "log", "total")], [1, 2, log, 20]);
});

test("a counter that the function has read stays a counter", async ({alice}) => {
  const count = async tx => tx.increment("n", {by: (await tx.read("n") ?? 0) + 1});
  await alice.state.transact(count);
  await alice.state.transact(count);
  const {crdtType, value} = await alice.state.read("n");
  assert.deepEqual([crdtType, value], ["counter", 3]);
});

test("a transaction cannot list keys, and an index key makes it notice a new one", async ({alice, bob}) => {
  const register = name => async tx => {
    await tx.set(`talks/${name}`, {minutes: 30});
    await tx.append("talk-index", name);
  };
  await bob.state.transact(register("first"));
  const plan = disturbed(async tx => {
    assert.equal(tx.keys, undefined);
    const talks = await Promise.all((await tx.read("talk-index")).map(name => tx.read(`talks/${name}`)));
    await tx.set("minutes", talks.reduce((total, talk) => total + talk.minutes, 0));
  }, () => bob.state.transact(register("second")));
  await alice.state.transact(plan);
  assert.equal(await alice.state.get("minutes"), 60);
});

test("a handler works once, and only its function repeats", async ({swarm, alice, bob, warnings}) => {
  await alice.register();
  await store(alice, {findings: {items: []}});
  const ids = await alice.tasks.addPlan(range(4).map(payload => ({payload})));
  const allRead = deferred();
  let handled = 0;
  let runs = 0;
  const handler = job => {
    handled++;
    job.writes.push({stateKey: "count", ops: [{op: "increment", by: 1}]});
    return async tx => {
      const findings = await tx.edit("findings");
      if (++runs === ids.length) allRead.resolve();
      await allRead.promise;
      job.messages.push({to: "alice", body: job.payload});
      return findings.value.items.push(job.payload) - 1;
    };
  };
  const {completed} = await bob.work(handler, {concurrency: 4, stopWhenIdle: true});
  const {items} = await swarm.state.get("findings");
  const positions = await Promise.all(ids.map(id => swarm.tasks.result(id)));
  assert.deepEqual([positions.map(position => items[position]), items.length], [range(4), 4]);
  assert.deepEqual([completed, handled, await swarm.state.get("count"), warnings], [4, 4, 4, []]);
  assert.equal((await alice.messages.receive()).length, 4);
  assert(runs >= 7, `${runs} runs`);
});

test("a completion sends its checks even if it writes nothing", async ({swarm, alice, bob, warnings}) => {
  await store(alice, {stock: {n: 1}});
  const {id} = await alice.tasks.add("report");
  const report = disturbed(tx => tx.read("stock"), () => increment(alice, "stock", "/n"));
  const {completed} = await bob.work(job => bob.tasks.completeWith(job.lease.token, report), {stopWhenIdle: true});
  assert.deepEqual([completed, await swarm.tasks.result(id), warnings], [1, {n: 2}, []]);
});

test("a handler's function can fail its task, lose it or exceed the time limit", async ({swarm, alice, bob}) => {
  const endings = [() => assert.fail("thrown"), job => alice.tasks.cancel(job.id), () => deferred().promise];
  const outcomes = [];
  for (const ending of endings) {
    const {id} = await alice.tasks.add(0, {maxAttempts: 1});
    const handler = job => tx => tx.increment("count").then(() => ending(job));
    const timeoutMs = ending === endings.at(-1) ? 10 : undefined;
    const {failed, lost} = await bob.work(handler, {stopWhenIdle: true, timeoutMs});
    outcomes.push([failed, lost, (await swarm.tasks.get(id)).state]);
  }
  assert.deepEqual(outcomes, [[1, 0, "dead"], [0, 1, "cancelled"], [1, 0, "dead"]]);
  assert.equal(await swarm.state.get("count"), undefined);
});

test("batch and complete take checks from ordinary reads", async ({swarm, alice}) => {
  await store(alice, {stock: {n: 1, note: ""}});
  const {base} = await alice.state.read("stock");
  await increment(alice, "stock", "/n");
  const {lease: {token}} = await alice.tasks.take((await alice.tasks.add(1)).id);
  const writes = [{stateKey: "count", ops: [{op: "increment", by: 1}]}];
  for (const commit
           of [checks => alice.state.batch(writes, {checks}),
              checks => alice.tasks.complete(token, {writes, checks})]) {
    const {code, problem} = await commit([{stateKey: "stock", path: "/n", check: base}]).catch(error => error);
    assert.deepEqual([code, problem.stateKey, problem.path], ["check_failed", "stock", "/n"]);
    await commit([{stateKey: "stock", path: "/note", check: base}, {stateKey: "absent", check: 0}]);
  }
  assert.equal(await swarm.state.get("count"), 2);
});

test("an error commits nothing, and an ended transaction cannot be used", async ({swarm, alice}) => {
  await swarm.setPolicy({pattern: "strict", schema: {type: "integer"}});
  await store(alice, {doc: {n: 1}});
  const failures = [
    [() => assert.fail("thrown"), /thrown/],
    [tx => tx.edit("absent").catch(() => {}), /"absent", because it is absent; pass an initial value/],
    [tx => void tx.append("doc", 1, {path: "n"}), /must be a JSON Pointer/],
    [tx => tx.remove("doc", "/n"), /must be an object/],
    [async tx => (await tx.read("doc")).n = 2, /read-only/],
    [async tx => (await tx.edit("doc")).value.n = NaN, /cannot send NaN/],
    [tx => tx.set("strict", "text"), {name: "SchemaViolation"}],
  ];
  for (const [fail, expected] of failures) {
    await assert.rejects(alice.state.transact(tx => tx.increment("count").then(() => fail(tx))), expected);
  }
  const [ended, draft] = await alice.state.transact(async tx => [tx, await tx.edit("doc")]);
  await assert.rejects(ended.increment("count"), /has ended/);
  assert.throws(() => draft.value = {}, /has ended/);
  assert.deepEqual(await valuesOf(swarm, "count", "doc"), [undefined, {n: 1}]);
});

test("a commit waits for calls that were not awaited, and keeps floats and field names", async ({alice, connect}) => {
  const exact = connect(realHub.url, {exactFloats: true}).bob;
  await store(exact, {from: {item: {unit_price: new Float(2)}, taxRate: new Float(1)}});
  await alice.state.transact(async tx => {
    const {value} = await tx.edit("from");
    void tx.set("to", value.item, {path: "/item"});
    delete value.item;
  });
  const expected = [{taxRate: new Float(1)}, {item: {unit_price: new Float(2)}}];
  assert.deepEqual(await valuesOf(exact, "from", "to"), expected);
});

test("a read is retried like a GET, and an older hub gives a clear error", async ({connect, proxy}) => {
  const problem = JSON.stringify({code: "not_found", detail: "no such route"});
  const {url, requests} = await proxy((request, response) => {
    return request.url.includes("/lost/") ? response.destroy() : response.writeHead(404).end(problem);
  });
  const {state} = connect(url, {patienceMs: 0}).bob;
  await assert.rejects(state.transact(tx => tx.read("key")), /does not support transactions; upgrade it/);
  await assert.rejects(state.transact(tx => tx.read("lost")), {name: "UnreachableError", mayHaveApplied: false});
  assert(requests.every(request => !request.headers["idempotency-key"]));
});

const raise = async tx => (await tx.edit("invoice", {path: "/amount"})).value += 90;

test("a person sees a change's diff and approves it, and a second change goes stale", async fixture => {
  const {swarm, alice, bob} = fixture;
  await store(bob, {invoice: {amount: 10, note: ""}});
  const change = await alice.state.prepare(raise);
  const ask = () => alice.questions.ask("Raise it?", {choices: ["yes", "no"], onAnswer: {yes: change}});
  const first = await ask();
  const second = await ask();
  await bob.state.edit("invoice", [{op: "append", path: "/note", value: "elsewhere"}]);
  const [{hash, ...shown}] = await swarm.questions.changes(first.id);
  const keys = [{stateKey: "invoice", diff: [{path: "/amount", old: 10, new: 100}]}];
  assert.deepEqual([change.result, shown], [100, {choice: "yes", applies: true, keys}]);

  const {questions} = swarm.join("kim");
  await assert.rejects(questions.answer(first.id, "yes", {changeHash: "0".repeat(16)}), {status: 422});
  assert.equal((await questions.answer(first.id, "yes", {changeHash: hash})).applied, true);
  assert.equal((await swarm.questions.changes(second.id))[0].applies, false);
  const {applied, reason} = await questions.answer(second.id, "yes");
  assert.deepEqual([applied, await swarm.state.get("invoice")], [false, {amount: 100, note: "elsewhere"}]);
  assert.match(reason, /invoice/);
  await assert.rejects(ask(), {code: "check_failed"});
});

test("a vote applies a prepared change, and a plain write gets a warning", async ({swarm, alice, bob, warnings}) => {
  await bob.register();
  await store(bob, {invoice: {amount: 10}});
  const {id} = await alice.votes.propose("raise", {electorate: ["bob"], onApproval: await alice.state.prepare(raise)});
  assert.deepEqual((await swarm.votes.changes(id))[0].keys[0].diff, [{path: "/amount", old: 10, new: 100}]);
  assert.equal((await bob.votes.vote(id, "for")).applied, true);
  assert.deepEqual(
      [await swarm.state.get("invoice"), await swarm.votes.changes(id), warnings], [{amount: 100}, [], []]);

  const overwrite = [{stateKey: "invoice", value: {amount: 1}}];
  const proposal = await alice.votes.propose("reset", {electorate: ["bob"], onApproval: overwrite});
  const question = await alice.questions.ask("Reset?", {choices: ["yes", "no"], onAnswer: {yes: overwrite}});
  assert.deepEqual(warnings, [proposal.warning, question.warning]);
});
