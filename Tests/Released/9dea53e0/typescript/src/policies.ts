import type {Api} from "./api.js";
import type {MergeRule} from "./documents/types.js";
import type {SwarmSettings} from "./generated/requests.js";
import type {ReadOptions} from "./options.js";

/** What the keys that match a pattern hold, how they merge, and who may write them. */
export interface KeyPolicy extends Omit<NonNullable<SwarmSettings["policies"]>[number], "merge"> {
  /** Gives paths a rule. In a path, `*` matches any field or item. */
  merge?: Readonly<Record<string, MergeRule>>;
}

/** @internal */
export async function setPolicy(api: Api, policy: KeyPolicy, {signal}: ReadOptions): Promise<void> {
  // A schema's numbers must return to the hub as they came.
  const {policies, limits, retention, topology} = await api.call("GET ~", {}, {signal, exactFloats: true});
  const others = policies.filter(each => each.pattern !== policy.pattern);
  // A key uses its first matching policy.
  const covering = policies.findIndex(each => covers(each.pattern, policy.pattern));
  const index = covering < 0 ? others.length : covering;
  const body = {policies: [...others.slice(0, index), policy, ...others.slice(index)], limits, retention, topology};
  await api.call("PUT ~", {body: body as SwarmSettings}, {signal});
}

function covers(broad: string, narrow: string): boolean {
  const literals = broad.split(/\*+/).map(text => text.replace(/[\\^$.+?()[\]{}|]/g, "\\$&"));
  return new RegExp(`^${literals.join(".*")}$`, "s").test(narrow);
}
