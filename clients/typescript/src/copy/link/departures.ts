import {waitAtMost} from "../../abort.js";
import type {Api} from "../../api.js";
import {Fault} from "../../transport/fault.js";

// A copy that the hub does not hear about expires by itself.
const CLOSE_TIMEOUT_MS = 2000;
const MAX_COPIES_PER_REQUEST = 1000;

/** The agent of some copies, or the stream of some read-only copies. */
type Owner = {
  agentId: string|undefined,
  /** Only suspends the copies that are open on this stream. */
  suspendOn?: string
}|{stream: string};

interface Batch {
  copies: string[];
  sent: Promise<boolean>;
}

/** Tells the hub about closed copies, in one attempt. The copies that close during one request form the next batch. */
export class Departures {
  /** The batch of each owner that has not been sent yet. */
  private readonly batches = new Map<string, Batch>();
  /** Counts the requests that got no response. The batches that were waiting behind one are dropped. */
  private faults = 0;
  private newest: Promise<unknown> = Promise.resolve();

  constructor(private readonly api: Api) {}

  /**
   * Resolves to whether the hub has been told.
   * @param opening The request that opens the copy, if it may still be in flight.
   */
  async add(owner: Owner, id: string, opening: Promise<unknown>|undefined): Promise<boolean> {
    if (opening) await waitAtMost(CLOSE_TIMEOUT_MS, opening);
    return this.enqueue(owner, id);
  }

  private enqueue(owner: Owner, id: string): Promise<boolean> {
    const name = JSON.stringify(owner);
    const known = this.batches.get(name);
    if (known && known.copies.length < MAX_COPIES_PER_REQUEST) {
      known.copies.push(id);
      return known.sent;
    }
    const copies = [id];
    const {faults} = this;
    const sent = this.newest.then(async () => {
      if (this.batches.get(name)?.copies === copies) this.batches.delete(name);
      return faults === this.faults && this.send(owner, copies);
    });
    this.newest = sent;
    this.batches.set(name, {copies, sent});
    return sent;
  }

  private async send(owner: Owner, copies: string[]): Promise<boolean> {
    const {transport} = this.api;
    const delivery = {timeoutMs: CLOSE_TIMEOUT_MS, isUrgent: true, outlivesPage: true};
    try {
      const request = "stream" in owner ?
          this.api.request("POST ~/copies/unwatch", {body: {...owner, copies}}, delivery) :
          this.api.request("POST ~/copies/close", {body: {...owner, copies}}, delivery);
      // `call` would start a folder's hub again, only to tell it this.
      await transport.sendOnce(transport.endpoint, request, new AbortController().signal);
      return true;
    } catch (error) {
      if (error instanceof Fault) this.faults++;
      return false;
    }
  }
}
