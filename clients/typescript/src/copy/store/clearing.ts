import {abortable} from "../../abort.js";
import {StoreError} from "../../errors.js";
import {LocalStore, StoreUser} from "./local-store.js";
import {ClearReport, StoreSummary, UnsentEditsError} from "./reports.js";
import {Finding, StoreSurvey, visitStores} from "./survey.js";

/** Runs `State.clearStores`. It claims all stores before it removes the first, so that no edit arrives in between. */
export async function clearStores(
    survey: StoreSurvey, discardsUnsent: boolean, signal: AbortSignal|undefined): Promise<ClearReport[]> {
  signal?.throwIfAborted();
  if (!discardsUnsent) await checkBeforeClosing(survey, signal);
  const errors = await forEachUser(survey, signal, session => session.close());
  // A copy could not save its edits, or the program has not heard of a rejection yet.
  if (errors.length > 0 && !discardsUnsent) throw errors[0];

  return LocalStore.inTurns(await survey.list(), signal, async stores => {
    const findings = await visitStores(stores, local => survey.inspect(local));
    const idle = findings.flatMap(finding => finding.state === "idle" ? [finding] : []);
    try {
      signal?.throwIfAborted();
      // An edit can have arrived since the first check.
      if (!discardsUnsent) throwIfUnsent(idle.map(({summary}) => summary));
      return await visitStores(findings, remove);
    } finally {
      await Promise.allSettled(idle.map(({claim}) => claim.release()));
    }
  });
}

/** Sends what the open copies can send, and throws every refusal that is known while they are still open. */
async function checkBeforeClosing(survey: StoreSurvey, signal: AbortSignal|undefined): Promise<void> {
  const errors =
      await forEachUser(survey, signal, async session => session.isLeaving ? session.close() : session.settle?.());
  if (errors.length > 0) throw errors[0];
  const summarize = async (local: LocalStore) => {
    const {holder} = local;
    if (holder && isClosable(survey, holder)) return survey.inspectOpen(local.name, holder);
    const finding = await survey.inspect(local);
    if (finding?.state !== "idle") return undefined;
    await finding.claim.release();
    return finding.summary;
  };
  throwIfUnsent(await visitStores(await survey.list(), name => LocalStore.inTurn(name, signal, summarize)));
  signal?.throwIfAborted();
}

/** Runs `action` on this client's copies and collections, and on the others that are leaving. Returns its errors. */
async function forEachUser(
    survey: StoreSurvey, signal: AbortSignal|undefined,
    action: (session: StoreUser) => Promise<void>): Promise<unknown[]> {
  const outcomes = await Promise.all(survey.localNames.map(async name => {
    // The turn comes after the openings that have begun.
    const sessions = await LocalStore.inTurn(name, signal, async local => [...local.sessions]);
    return abortable(Promise.allSettled(sessions.filter(session => isClosable(survey, session)).map(action)), signal);
  }));
  return outcomes.flat().flatMap(outcome => outcome.status === "rejected" ? [outcome.reason] : []);
}

function isClosable(survey: StoreSurvey, session: StoreUser): boolean {
  return survey.owns(session.owner) && (session.isLeaving || session.belongsTo(survey.api));
}

function throwIfUnsent(summaries: readonly StoreSummary[]): void {
  const unsent = summaries.filter(({pendingEdits, error}) => pendingEdits > 0 || error !== undefined);
  if (unsent.length > 0) throw new UnsentEditsError(unsent);
}

async function remove(finding: Finding): Promise<ClearReport> {
  const {summary} = finding;
  if (finding.state !== "idle") return {...summary, outcome: finding.state === "in_use" ? "in_use" : "failed"};
  try {
    return {...summary, outcome: await finding.claim.remove()};
  } catch (cause) {
    throw new StoreError("io_error", `cannot remove the store "${summary.store}": ${String(cause)}`, {cause});
  }
}
