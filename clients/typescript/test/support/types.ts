// Compiled against the installed package, but never run. tsc fails if a line that expects an error has none.

import {HubError, Job, Member, TaskState} from "moaiflow";

interface Page {
  url: string;
}

export async function use(member: Member, page: Page, error: HubError): Promise<unknown[]> {
  const state: TaskState = (await member.tasks.add(page, {priority: "high", deadline: new Date()})).state;
  const urls: string[] = (await member.tasks.claim<Page>()).map(task => task.payload.url);
  await member.work((job: Job<Page>) => job.writes.push({stateKey: job.payload.url, ops: [{op: "increment", by: 1n}]}));

  // @ts-expect-error: not a priority
  await member.tasks.add(page, {priority: "urgent"});
  // @ts-expect-error: options are in camelCase
  await member.tasks.claim({lease_ms: 1000});
  // @ts-expect-error: an increment needs an amount
  await member.state.apply("key", [{op: "increment"}]);
  // @ts-expect-error: the key may be missing
  (await member.state.read("key")).value;
  // @ts-expect-error: not an error code
  return [state, urls, error.code === "lease_gone"];
}
