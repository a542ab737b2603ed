import {EditRejectedError, MoaiFlowError, StoreError, UnreachableError} from "../../errors.js";
import {isRefusal} from "../../transport/tokens.js";
import type {StoreOwner} from "./format.js";
import {LocalStore} from "./local-store.js";
import {restoreSession} from "./opening.js";
import type {SendReport} from "./reports.js";
import type {KeyCreation, StoredSession} from "./stored-session.js";
import {Finding, StoreSurvey, visitStores} from "./survey.js";

/** One call of `State.sendStored`. */
export class StoreSender {
  /** Why a copy could not connect. The remaining stores do not wait for the hub again. */
  private outage: Error|undefined;

  constructor(
      private readonly survey: StoreSurvey, private readonly creationOf: (owner: StoreOwner) => KeyCreation,
      private readonly signal: AbortSignal) {}

  async run(): Promise<SendReport[]> {
    this.signal.throwIfAborted();
    return visitStores(await this.survey.list(), name => this.send(name));
  }

  /** The delivery runs between two turns, so that the program can open the store meanwhile. */
  private async send(name: string): Promise<SendReport|undefined> {
    const {signal} = this;
    const {report, session} = await LocalStore.inTurn(name, signal, local => this.prepare(local));
    if (!session) return report;
    const error = await this.deliver(session);
    const finding = await LocalStore.inTurn(name, signal, local => this.inspect(local));
    return finding && reportFor(finding, error);
  }

  /** Returns a copy if the store has something to send. */
  private async prepare(local: LocalStore): Promise<{report?: SendReport, session?: StoredSession}> {
    const finding = await this.inspect(local);
    if (!finding) return {};
    const {summary} = finding;
    const hasWork = finding.state === "idle" && (summary.pendingEdits > 0 || summary.error);
    if (!hasWork || this.outage) return {report: reportFor(finding, this.outage)};
    // The survey skips the stores of collections.
    const owner = finding.owner as StoreOwner;
    try {
      const session = await restoreSession(this.survey.api, owner, local.name, undefined, this.creationOf(owner));
      session.isTemporary = true;
      local.add(session);
      return {session};
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
      return {
        report: error.code === "locked" ? {...summary, outcome: "in_use"} : {...summary, outcome: "failed", error}
      };
    }
  }

  private async inspect(local: LocalStore): Promise<Finding|undefined> {
    await Promise.all(local.closing.map(session => session.handOver()));
    const finding = await this.survey.inspect(local);
    if (finding?.state === "idle") await finding.claim.release();
    return finding;
  }

  /** Returns the error that has ended the delivery. The store keeps the rejections. */
  private async deliver(session: StoredSession): Promise<Error|undefined> {
    try {
      await session.open(this.signal);
      await session.flush(this.signal);
      return undefined;
    } catch (error) {
      const isOutage = error instanceof UnreachableError || isRefusal(error);
      if (isOutage && !session.status.current.connected) this.outage ??= error;
      return error instanceof EditRejectedError ? undefined : error as Error;
    } finally {
      await Promise.allSettled([session.closeWithoutSending()]);
    }
  }
}

/** @param failure Why edits may remain. */
function reportFor({state, summary}: Finding, failure: Error|undefined): SendReport {
  if (state === "in_use") return {...summary, outcome: "in_use"};
  if (summary.error) return {...summary, outcome: "failed"};
  if (summary.pendingEdits === 0) return {...summary, outcome: summary.refusedEdits.length > 0 ? "refused" : "sent"};
  const error = failure ?? new MoaiFlowError(`the store of "${summary.key}" still has edits; call sendStored again`);
  return {...summary, outcome: "failed", error};
}
