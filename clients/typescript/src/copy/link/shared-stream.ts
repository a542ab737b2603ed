import {after, onAbort} from "../../abort.js";
import {randomId} from "../../platform/random.js";
import {Suspension} from "../../platform/suspension.js";
import type {ServerEvent} from "../../transport/events.js";
import {Handover} from "./reconnect.js";
import {Offer, TabChannel, TabMessage} from "./tab-channel.js";

// A guest asks a silent host for a heartbeat, and then gives up the stream. Shorter times replace a crashed tab sooner,
// but make all tabs reconnect whenever the host is busy for that long.
const ASK_AFTER_MS = 1000;
const HOST_TIMEOUT_MS = 2000;

export type Role = "host"|"guest";

/** The client that reads a stream. An error in a callback ends the stream. */
export interface StreamReader {
  /** Requests a new stream from the hub. The events must end with an error. */
  connect(stream: string, signal: AbortSignal): AsyncIterable<ServerEvent>;
  onReady(stream: string): void;
  onEvent(event: ServerEvent, role: Role): void;
  hasCopies(): boolean;
}

/**
 * One event stream for all tabs of a browser, which allows only six HTTP/1.1 connections to a hub. The *host* reads the
 * stream from the hub, and passes its events to the *guests*. Each tab still sends its own requests.
 */
export class SharedStream {
  private role: "connecting"|Role = "connecting";
  private current: Offer = {stream: randomId(), readyAt: 0};
  private readonly ownStream = new AbortController();
  private readonly channel: TabChannel;
  private cancelHostTimeout: (() => void)|undefined;

  /**
   * @param group Clients share a stream if these values are equal.
   * @param running Aborting it ends the stream. The stream aborts it with the reason why it has ended.
   */
  constructor(
      group: readonly unknown[], private readonly reader: StreamReader, private readonly running: AbortController) {
    this.channel = new TabChannel(group, message => {
      try {
        this.receive(message);
      } catch (error) {
        running.abort(error);
      }
    });
  }

  /** Requests a stream without waiting for an offer, so that a single tab loses no time. */
  start(): void {
    const {running} = this;
    // The client's requests continue until the browser stops the page, so that its last edits can still arrive.
    const suspension = new Suspension(() => {
      this.leave();
      const reconnect = () => running.abort(new Handover("the browser had suspended the page"));
      suspension.waitForEnd(running.signal).then(reconnect, () => {});
    });
    onAbort(running.signal, () => {
      suspension.dispose();
      this.leave();
    });
    this.channel.post({type: "ask"});
    this.readOwnStream().catch((error: unknown) => this.ownStream.signal.aborted || running.abort(error));
  }

  private async readOwnStream(): Promise<void> {
    const {stream} = this.current;
    const {signal} = this.ownStream;
    for await (const event of this.reader.connect(stream, signal)) {
      signal.throwIfAborted();
      if (event.name === "ready") {
        this.role = "host";
        this.current = {stream, readyAt: Date.now()};
        this.offer();
        this.reader.onReady(stream);
      } else {
        this.channel.post({type: "event", stream, event});
        this.reader.onEvent(event, "host");
      }
    }
  }

  private receive(message: TabMessage): void {
    if (message.type === "ask") return this.offer();
    if (message.stream !== this.current.stream) {
      if (message.type === "offer") this.consider(message);
      return;
    }
    if (message.type === "end") throw new Handover("another tab has ended the stream");
    this.watchHost();
    if (message.type === "event") this.reader.onEvent(message.event, "guest");
  }

  private offer(): void {
    if (this.role === "host") this.channel.post({type: "offer", ...this.current});
  }

  private consider({stream, readyAt}: Offer): void {
    if (this.role === "connecting") {
      this.ownStream.abort();
      this.role = "guest";
      this.current = {stream, readyAt};
      this.watchHost();
      this.reader.onReady(stream);
    } else if (this.role === "host") {
      const isOlder = readyAt === this.current.readyAt ? stream < this.current.stream : readyAt < this.current.readyAt;
      if (isOlder) throw new Handover("another tab has an older stream");
      this.offer();
    }
  }

  /** A tab can crash, hang or be suspended without any event. */
  private watchHost(): void {
    const giveUp = () => this.running.abort(new Handover("the tab with the stream has stopped responding"));
    this.cancelHostTimeout?.();
    this.cancelHostTimeout = after(ASK_AFTER_MS, () => {
      this.channel.post({type: "ask"});
      this.cancelHostTimeout = after(HOST_TIMEOUT_MS, giveUp);
    });
  }

  /**
   * A guest with copies ends the stream for all tabs. Otherwise the hub would count those copies as connected, and
   * would ignore a request to open them on this stream again.
   */
  private leave(): void {
    const endsStream = this.role === "host" || (this.role === "guest" && this.reader.hasCopies());
    if (endsStream) this.channel.post({type: "end", stream: this.current.stream});
    this.channel.close();
    this.ownStream.abort();
    this.cancelHostTimeout?.();
  }
}
