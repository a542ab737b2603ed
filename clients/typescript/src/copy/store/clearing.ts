import {abortable} from "../../abort.js";
import {StoreError} from "../../errors.js";
import {LocalStore} from "./local-store.js";
import {ClearReport, StoreSummary, UnsentEditsError} from "./reports.js";
import {Finding, StoreSurvey, visitStores} from "./survey.js";

/** Runs `State.clearStores`. It claims all stores before it removes the first, so that no edit arrives in between. */
export async function clearStores(
    survey: StoreSurvey, discardsUnsent: boolean, signal: AbortSignal|undefined): Promise<ClearReport[]> {
  signal?.throwIfAborted();
  const errors = (await Promise.all(survey.localNames.map(name => closeCopies(survey, name, signal)))).flat();
  // A copy could not save its edits, or the program has not heard of a rejection yet.
  if (errors.length > 0 && !discardsUnsent) throw errors[0];

  return LocalStore.inTurns(await survey.list(), signal, async stores => {
    const findings = await visitStores(stores, local => survey.inspect(local));
    const idle = findings.flatMap(finding => finding.state === "idle" ? [finding] : []);
    try {
      signal?.throwIfAborted();
      const unsent = idle.map(({summary}) => summary).filter(mayHaveUnsentEdits);
      if (unsent.length > 0 && !discardsUnsent) throw new UnsentEditsError(unsent);
      return await visitStores(findings, remove);
    } finally {
      await Promise.allSettled(idle.map(({claim}) => claim.release()));
    }
  });
}

/** Closes this client's copies, and waits for the others that are leaving. Returns the errors of `close`. */
async function closeCopies(survey: StoreSurvey, name: string, signal: AbortSignal|undefined): Promise<unknown[]> {
  // The turn comes after the openings that have begun.
  const sessions = await LocalStore.inTurn(name, signal, async local => [...local.sessions]);
  const closable = sessions.filter(session => {
    return survey.owns(session.owner) && (session.isLeaving || session.belongsTo(survey.api));
  });
  const closings = await abortable(Promise.allSettled(closable.map(session => session.close())), signal);
  return closings.flatMap(closing => closing.status === "rejected" ? [closing.reason] : []);
}

function mayHaveUnsentEdits({pendingEdits, error}: StoreSummary): boolean {
  return pendingEdits > 0 || error !== undefined;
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
