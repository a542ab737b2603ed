// Prepares and sends document writes. The hub does all merging.

import {Api, split} from "../api.js";
import type {EditFields, Write} from "../generated/requests.js";
import type {KeyResult, MergeOutcome} from "../generated/responses.js";
import {restoreOperations} from "../plain-writes.js";
import {Original, Originals, partsOf, valueOf} from "./originals.js";
import type {DocumentBase, DocumentOptions, DocumentResult, MergeOptions, MergeVersions} from "./types.js";

type Content = Pick<Write, "merge"|"edits">;

interface Prepared<T> {
  fields: T&Pick<Write, "base">;
  /** The floats of the value that the write sends. */
  sent: Original|undefined;
}

/** Turns the base into the text that the hub expects, and restores the floats that the write has not changed. */
function prepare<T extends Content&{base?: DocumentBase, baseValue?: unknown}>(
    originals: Originals, key: string, write: T): Prepared<Omit<T, "base">> {
  const original = originals.ofBase(write.base) ?? originals.ofValue(write.baseValue);
  const partAt = partsOf(original);
  const restoreEdit = (edit: EditFields): EditFields => {
    if (edit?.op !== "set" && edit?.op !== "remove") return edit;
    const before = partAt(edit.path ?? "");
    return {...edit, value: originals.restore(edit.value, before), old: originals.restore(edit.old, before)};
  };
  const merge = originals.restore(write.merge, partAt(""));
  const edits = write.edits?.map(restoreEdit);
  const fields =
      {...write, merge, edits, base: baseText(key, write.base), baseValue: originals.restore(write.baseValue)};
  return {fields, sent: edits ? original && {...original, isOutdated: true} : originals.describe(merge)};
}

function preparePlain(api: Api, write: Write): Write {
  if (write?.ops !== undefined) return {...write, ops: restoreOperations(api, write.stateKey, write.ops)};
  if (write?.value === undefined) return write;
  return {...write, value: api.transport.originals.restoreAt([api.swarm, write.stateKey], write.value)};
}

function baseText(key: string, base: DocumentBase|undefined): string|number|undefined {
  if (typeof base !== "object" || base === null) return base;
  if (typeof base.base === "string") return base.base;
  throw new TypeError(
      `the base for "${key}" must be a reading of a map or a register, or the result of a document write that had ` +
      `a base or a whole value; read the key, and pass that reading`);
}

export async function writeDocument(
    api: Api, agentId: string, stateKey: string, content: Content, options: DocumentOptions): Promise<DocumentResult> {
  const {originals} = api.transport;
  const [call, {include, ...given}] = split(options);
  const {fields, sent} = prepare(originals, stateKey, {...given, ...content});
  const parts = {path: {stateKey}, query: {include}, body: {...fields, agentId}};
  const written = await api.call("POST ~/state/{state_key}/merge", parts, call);
  const result = Object.assign(written, {combined: written.combined ?? [], combinedCount: written.combinedCount ?? 0});
  originals.remember(result, sent);
  return result;
}

/** The writes of a batch or a completion. */
export class PreparedWrites<Writes extends readonly Write[]|undefined> {
  readonly writes: Writes;
  private readonly originals: Originals;
  private readonly sent = new Map<string, Original|undefined>();

  constructor(api: Api, writes: Writes) {
    this.originals = api.transport.originals;
    this.writes = writes?.map(write => {
      if (write?.merge === undefined && write?.edits === undefined) return preparePlain(api, write);
      const {fields, sent} = prepare(this.originals, write.stateKey, write);
      this.sent.set(write.stateKey, sent);
      return fields;
    }) as Writes;
  }

  /** Makes the results usable as the bases of later writes. */
  remember(results: readonly KeyResult[] = []): void {
    for (const result of results) this.originals.remember(result, this.sent.get(result.stateKey));
  }
}

export async function mergeVersions(api: Api, versions: MergeVersions, options: MergeOptions): Promise<MergeOutcome> {
  const {originals} = api.transport;
  const {signal, rules, ...fields} = options;
  const body = {
    ...fields,
    merge: rules,
    base: originals.restore(versions.base),
    stored: originals.restore(versions.stored),
    written: originals.restore(versions.written, valueOf(originals.ofValue(versions.base))),
  };
  return originals.present(await api.call("POST /v1/merge", {body}, {signal, exactFloats: true}));
}
