import {CLEANUP} from "./api.js";
import type {Tasks} from "./tasks.js";

/** Finds the ready tasks that a claim with `separateFiles` skips, because this agent holds their files elsewhere. */
export class SkippedTasks {
  private known: string|undefined;

  constructor(private readonly tasks: Tasks) {}

  /** Call this after an empty claim. */
  async remain(signal: AbortSignal): Promise<boolean> {
    if (this.known && (await this.tasks.get(this.known, {signal}))?.state === "ready") return true;
    this.known = await this.hasReadyTaskWithFiles(signal) ? await this.probe(signal) : undefined;
    return this.known !== undefined;
  }

  private async hasReadyTaskWithFiles(signal: AbortSignal): Promise<boolean> {
    for await (const task of this.tasks.list({state: "ready", signal})) {
      if (task.files?.length) return true;
    }
    return false;
  }

  /** Only the hub can match patterns and capabilities, so this claims a task and releases it. That uses no attempt. */
  private async probe(signal: AbortSignal): Promise<string|undefined> {
    const [task] = await this.tasks.claim({signal});
    if (task) await this.tasks.release(task.lease.token, CLEANUP);
    return task?.id;
  }
}
