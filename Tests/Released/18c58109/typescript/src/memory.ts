import {Api, paginate, split} from "./api.js";
import {unlessMissing} from "./errors.js";
import type {MemoryEntry, MemoryUsage} from "./generated/responses.js";
import type {ReadOptions, WriteOptions} from "./options.js";

export interface StoreOptions extends WriteOptions {
  /** Pass false to keep the entry only until the hub restarts. */
  persistent?: boolean;
}

/** Reads named values in namespaces. */
export class MemoryReader {
  /** @internal */
  protected readonly api: Api;

  /** @internal */
  constructor(api: Api) {
    this.api = api;
  }

  /** Returns an entry, or undefined if it does not exist. */
  async retrieve(namespace: string, key: string, {signal}: ReadOptions = {}): Promise<MemoryEntry|undefined> {
    const path = {namespace, key};
    const asked = this.api.call("GET ~/memory/{namespace}/{key}", {path}, {signal, exactFloats: true});
    const entry = await unlessMissing("unknown_key", asked);
    return entry && this.api.transport.originals.present(entry, [this.api.swarm, namespace, key]);
  }

  /** Lists the entries of a namespace, or those whose key matches `pattern`. */
  list(namespace: string, {pattern, signal}: ReadOptions&{pattern?: string} = {}): AsyncIterable<MemoryEntry> {
    return paginate(
        page => this.api.call("GET ~/memory/{namespace}", {path: {namespace}, query: {...page, pattern}}, {signal}),
        page => page.entries);
  }

  /** Returns the entry count and size of each namespace. */
  async namespaces({signal}: ReadOptions = {}): Promise<MemoryUsage[]> {
    return (await this.api.call("GET ~/memory", {}, {signal})).namespaces;
  }
}

/** Stores named values as one agent. The last write to a name wins. */
export class Memory extends MemoryReader {
  /** @internal */
  constructor(api: Api, private readonly agentId: string) {
    super(api);
  }

  async store(namespace: string, key: string, value: unknown, options: StoreOptions = {}): Promise<MemoryEntry> {
    const [call, query] = split(options);
    const {originals} = this.api.transport;
    const place = [this.api.swarm, namespace, key];
    const body = {value: originals.restoreAt(place, value), agentId: this.agentId};
    const entry = await this.api.call("PUT ~/memory/{namespace}/{key}", {path: {namespace, key}, query, body}, call);
    originals.replaced(place, body.value);
    return entry;
  }

  /** Deletes an entry. Returns false if it did not exist. */
  async delete(namespace: string, key: string, options: WriteOptions = {}): Promise<boolean> {
    const parts = {path: {namespace, key}, query: {agentId: this.agentId}};
    const request = this.api.call("DELETE ~/memory/{namespace}/{key}", parts, options);
    return (await unlessMissing("unknown_key", request))?.deleted ?? false;
  }

  /** Deletes every entry of a namespace. Returns how many there were. */
  async clear(namespace: string, options: WriteOptions = {}): Promise<number> {
    const parts = {path: {namespace}, query: {agentId: this.agentId}};
    return (await this.api.call("DELETE ~/memory/{namespace}", parts, options)).deleted;
  }
}
