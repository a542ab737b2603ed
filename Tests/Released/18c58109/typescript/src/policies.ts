import {Api, split} from "./api.js";
import type {MergeRule} from "./documents/types.js";
import type {SwarmSettings} from "./generated/requests.js";
import type {WriteOptions} from "./options.js";

/** What the keys that match a pattern hold, how they merge, and who may write them. */
export interface KeyPolicy extends Omit<NonNullable<SwarmSettings["policies"]>[number], "merge"> {
  /** Gives paths a rule. In a path, `*` matches any field or item. */
  merge?: Readonly<Record<string, MergeRule>>;
}

export interface SetPolicyOptions extends WriteOptions {
  /** Rejects with `invalid`, and changes nothing, if the replaced policy has anything that the new one lacks. */
  refuseDrops?: boolean;
}

/** @internal */
export async function setPolicy(api: Api, policy: KeyPolicy, options: SetPolicyOptions): Promise<string[]> {
  const [call, {refuseDrops}] = split(options);
  const {dropped} = await api.call("PUT ~/policy", {body: {policy, refuseDrops}}, call);
  if (dropped.length > 0) {
    api.transport.warn(
        `the new policy for ${policy.pattern} has dropped ${dropped.join(", ")}; to prevent this, pass refuseDrops`);
  }
  return dropped;
}
