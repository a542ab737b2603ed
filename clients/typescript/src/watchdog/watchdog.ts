import type {Worker as Thread} from "node:worker_threads";

import type {Api} from "../api.js";
import {nodeModule} from "../platform/node-modules.js";
import {labelFor} from "../task-text.js";
import type {ClaimedTask} from "../tasks.js";
import {Command, Failure, Setup, sharedInteger, TICKS_PER_CHECK} from "./protocol.js";

// How long an exiting process waits for an unresponsive hub.
const EXIT_TIMEOUT_MS = 10_000;

/** Renews a worker's leases from a thread while a handler blocks the event loop. The first task starts the thread. */
export class Watchdog {
  private readonly setup: Setup;
  private thread: Thread|undefined;
  private ticker: number|undefined;
  private readonly authorize = (token: string) => this.send({kind: "authorize", token});

  constructor(private readonly api: Api, agentId: string, leaseMs: number) {
    const {urls, folderHub} = api.transport;
    const intervalMs = Math.max(50, Math.min(leaseMs / 6, 3000));
    const shared = {ticks: sharedInteger(), claims: sharedInteger()};
    this.setup = {urls, folderHub, swarm: api.swarm, agentId, leaseMs, intervalMs, ...shared};
  }

  drop(token: string): void {
    this.send({kind: "drop", token});
  }

  /** Covers the leases of a claim: while it is in flight, and then until you drop them. */
  async guardClaim<T extends {tasks: ReadonlyArray<ClaimedTask<unknown>>}>(claim: () => Promise<T>): Promise<T> {
    Atomics.add(this.setup.claims, 0, 1);
    try {
      const claimed = await claim();
      // The first handler may block before the others have started.
      for (const task of claimed.tasks) this.hold(task.lease.token, labelFor(task));
      return claimed;
    } finally {
      Atomics.sub(this.setup.claims, 0, 1);
    }
  }

  failAtExit(failure: Failure): void {
    this.endTasks(failure);
  }

  releaseAtExit(): void {
    this.endTasks(undefined);
  }

  /** Blocks until the thread is done, because an exiting process has no event loop. */
  private endTasks(failure: Failure|undefined): void {
    const isDone = sharedInteger();
    this.send({kind: "exit", failure, isDone});
    if (this.thread) Atomics.wait(isDone, 0, 0, EXIT_TIMEOUT_MS);
  }

  stop(): void {
    this.api.transport.tokens.listeners.delete(this.authorize);
    clearInterval(this.ticker);
    void this.thread?.terminate();
  }

  private hold(token: string, label: string): void {
    if (this.ticker === undefined) this.start();
    this.send({kind: "hold", token, label});
  }

  private send(command: Command): void {
    this.thread?.postMessage(command);
  }

  private start(): void {
    const {warn, tokens} = this.api.transport;
    const giveUp = (error: unknown) => {
      this.thread = undefined;
      const advice = "allow worker threads, and keep the moaiflow package out of your bundle";
      warn(`the watchdog failed (${String(error)}), so leases can expire while a handler blocks; ${advice}`);
    };
    this.ticker = setInterval(() => Atomics.add(this.setup.ticks, 0, 1), this.setup.intervalMs / TICKS_PER_CHECK);
    try {
      const {Worker} = nodeModule("node:worker_threads");
      // Some of the program's options, such as --input-type, would keep the thread from starting.
      this.thread = new Worker(new URL("./thread.js", import.meta.url), {workerData: this.setup, execArgv: []});
      this.thread.on("message", warn);
      this.thread.on("error", giveUp);
      this.thread.unref();
      this.authorize(tokens.latest);
      tokens.listeners.add(this.authorize);
    } catch (error) {
      giveUp(error);
    }
  }
}
