import {isNode} from "../../platform/node-modules.js";
import type {ServerEvent} from "../../transport/events.js";

// Tabs can run different releases. Change this name if the messages, or the stream's events, change their meaning.
const PROTOCOL = "moaiflow-copies-2";

/** A stream that is ready. */
export interface Offer {
  stream: string;
  /** By the wall clock. It only ranks the streams, so a wrong clock does no harm. */
  readyAt: number;
}

/** See "Tabs" in docs/internals/CopyProtocol.md. */
export type TabMessage = {
  type: "ask"
}|({type: "offer"}&Offer)|{type: "event", stream: string, event: ServerEvent}|{type: "end", stream: string};

/** Exchanges messages with the other clients of a browser that have the same origin and the same `group`. */
export class TabChannel {
  private channel: BroadcastChannel|undefined;

  /** @param group A script cannot list the names of channels, so it may contain a secret. */
  constructor(group: readonly unknown[], onMessage: (message: TabMessage) => void) {
    if (isNode()) return;
    try {
      this.channel = new BroadcastChannel(JSON.stringify([PROTOCOL, ...group]));
      this.channel.onmessage = ({data}) => onMessage(data);
    } catch {
      // Without a channel, each tab has its own stream.
    }
  }

  post(message: TabMessage): void {
    this.channel?.postMessage(message);
  }

  close(): void {
    this.channel?.close();
    this.channel = undefined;
  }
}
