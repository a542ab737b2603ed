// Follows a collection for Tools/bench/live-collections. Prints its CPU seconds when open, and after each change.

import {Hub} from "../dist/index.js";

const [url, prefix] = process.argv.slice(2);
const tickets = await new Hub(url).swarm().state.collection(prefix, {fields: ["subject", "status"]});

function report() {
  // A program would read the rows after each change.
  if (tickets.rows.size === 0) throw new Error(`there are no rows under ${prefix}`);
  const {user, system} = process.cpuUsage();
  console.log((user + system) / 1e6);
}

tickets.subscribe(report);
report();
// The benchmark ends this process.
setTimeout(() => tickets.close(), 600_000);
