// Measures what one changed row costs a collection, from the event's text to its store's record.

import {RowRecorder} from "../dist/collection/records.js";
import {RowTable} from "../dist/collection/rows.js";
import {freeze} from "../dist/copy/values/frozen.js";
import {parseEvent} from "../dist/transport/stream.js";

const CHANGES = 50_000;

function measure(count) {
  const rowAt = n => [`tickets/${n * 7919 % count}`, {subject: `Where is order ${n}?`, status: "open"}];
  const eventOf = rows => JSON.stringify({cursor: "0123456789abcdef-1", rows: Object.fromEntries(rows)});
  const table = new RowTable(row => freeze(row, false));
  const recorder = new RowRecorder(table, {kind: "collection"}, {source: "state"});
  const time = events => {
    const started = performance.now();
    for (const event of events) {
      recorder.noteChanges(table.apply(parseEvent(event, true)));
      recorder.next();
    }
    return performance.now() - started;
  };
  const openingMs = time([eventOf(Array.from({length: count}, (_, n) => rowAt(n)))]);
  const changesMs = time(Array.from({length: CHANGES}, (_, n) => eventOf([rowAt(count + n)])));
  return `${count} rows: opening ${openingMs.toFixed(1)} ms, change ${(1000 * changesMs / CHANGES).toFixed(1)} µs`;
}

measure(1000);
for (const count of [100, 10_000, 100, 10_000]) console.log(measure(count));
