import type {CopyState} from "../state/copy-state.js";
import {withJoinedTexts, withLineSteps} from "../state/line-steps.js";
import type {Rejection} from "../state/messages.js";
import type {Patch} from "../state/patch.js";
import type {Maybe} from "../values/tree.js";
import type {RefusedEdit} from "./format.js";

/** Call it while the rejected edits are still pending. Returns undefined if none is. */
export function describeRefused(state: CopyState, copyId: string, rejection: Rejection): RefusedEdit|undefined {
  const {first, n, code, detail, conflictId} = rejection;
  const operations = [];
  /** Edits between which no other change has happened. */
  const stretches: Array<{began: Maybe, patches: Patch[]}> = [];
  for (const replayed of state.replay()) {
    const {edit, began} = replayed;
    if (edit.n > n) break;
    if (edit.n < first) continue;
    if (stretches.length === 0 || edit.from.length > 0) stretches.push({began, patches: []});
    stretches.at(-1)?.patches.push(edit.patch);
    operations.push(state.operationsOf(replayed));
  }
  if (stretches.length === 0) return undefined;
  const refused = {
    id: `${copyId}-${n}`,
    code,
    detail,
    ...conflictId !== undefined &&
        {
          conflictId
        }
  };
  if (state.kind !== "document") return {...refused, operations: operations.flat()};
  const patch = stretches.flatMap(({began, patches}) => withLineSteps(began, withJoinedTexts(began, patches.flat())));
  return {...refused, patch};
}
