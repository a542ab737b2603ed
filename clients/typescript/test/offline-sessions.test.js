// Rules 5.12 to 5.14: an offline edit applies to what its author saw, or not at all.

import {range, realHub, startSwitch, test} from "./support/fixtures.js";
import {OfflineSession, POLICY} from "./support/offline-session.js";

// A swarm keeps only 100 refused edits per agent, so more sessions would lose some before they settle.
const SEEDS_PER_TEST = 20;
const SETTLEMENTS = [undefined, {discard: true}, {prefer: "stored"}, {prefer: "written"}];

for (const isTrimmed of [false, true]) {
  const event = isTrimmed ? "a trim and a crash" : "a crash";
  test(`offline sessions store nothing wrong after ${event}`, async ({swarm, alice, connect, proxy}) => {
    await swarm.setPolicy(POLICY);
    const {url, setOnline} = await startSwitch(proxy);
    const {bob} = connect(url);
    const seeds = range(SEEDS_PER_TEST).map(index => 1 + index + (isTrimmed ? SEEDS_PER_TEST : 0));
    const sessions = seeds.map(seed => new OfflineSession(seed, bob.state, alice.state));
    const inAll = step => Promise.all(sessions.map(step));

    setOnline(true);
    await inAll(session => session.leave());
    setOnline(false);
    await inAll(session => session.editOffline());
    await inAll(session => session.clash());
    if (isTrimmed) await realHub.command("swarms", "trim", swarm.name, "--yes");
    await realHub.kill();
    await realHub.launch();
    setOnline(true);
    await inAll(session => session.comeBack());
    await inAll((session, index) => {
      const settlement = SETTLEMENTS[index % SETTLEMENTS.length];
      return settlement && session.settle(settlement, isTrimmed);
    });
  });
}
