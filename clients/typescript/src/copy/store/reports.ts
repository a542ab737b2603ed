import {MoaiFlowError} from "../../errors.js";
import type {CopyKind} from "../state/operations.js";
import type {RefusedEdit} from "./format.js";

/** What a store holds. The edits of a store that is in use, or cannot be read, are not counted. */
export interface StoreSummary {
  /** Pass it as `store` to `state.copy`, with `key` and `type`. */
  readonly store: string;
  /**
   * The key, or the prefix of a collection. It is undefined, like `type`, if the store is unreadable. The store may then
   * be another agent's.
   */
  readonly key: string|undefined;
  readonly type: CopyKind|"collection"|undefined;
  /** The edits whose outcome has not arrived. */
  readonly pendingEdits: number;
  /** The store keeps them until you call `copy.discardRefused`. */
  readonly refusedEdits: readonly RefusedEdit[];
  /** Why the store could not be read, or its edits could not be sent. */
  readonly error: Error|undefined;
}

export interface SendReport extends StoreSummary {
  /** With "sent" or "refused", no edit is pending. With "refused", the store has `refusedEdits`. */
  readonly outcome: "sent"|"refused"|"in_use"|"failed";
}

export interface ClearReport extends StoreSummary {
  /** With "failed", the store is unreadable or a newer client's. Only a "removed" store has changed. */
  readonly outcome: "removed"|"in_use"|"failed";
}

/** `state.clearStores` has removed nothing, because some stores have edits that may not have reached the hub. */
export class UnsentEditsError extends MoaiFlowError {
  override name = "UnsentEditsError";

  /** @param stores Those with pending edits, and those whose damage may hide edits. */
  constructor(readonly stores: readonly StoreSummary[]) {
    super(
        `${subjectFor(stores)} unsent edits, so no store was removed; ` +
        "call state.sendStored first, or pass {discardUnsent: true}");
  }
}

function subjectFor([first, ...others]: readonly StoreSummary[]): string {
  return `the store of "${first?.key}" ${others.length > 0 ? `and ${others.length} more have` : "has"}`;
}
