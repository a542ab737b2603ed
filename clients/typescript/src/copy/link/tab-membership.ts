import {after, onAbort} from "../../abort.js";
import type {Api} from "../../api.js";
import {isNode} from "../../platform/node-modules.js";
import type {Endpoint} from "../../transport/endpoint.js";
import {fromWire} from "../../wire.js";
import {Handover} from "./reconnect.js";

/** A tab renews its token this long before it expires, because a background tab's timers can be a minute late. */
const RENEWAL_LEAD_MS = 120_000;
/** The attempts to renew halve the remaining time, down to this pause. */
const MIN_RENEWAL_PAUSE_MS = 250;

const BACKGROUND = {
  isBackground: true
};

/** The hub's confirmation that a token may listen on a channel. */
interface Admission {
  token: string;
  channel: string;
  /** When the token expires, by both clocks. The monotonic one can stop in sleep, and the other can be set back. */
  expiry: {now: number, wallMs: number};
}

/**
 * A client's right to share a stream with other tabs. The hub checks only the token of the stream's host, so each tab
 * must leave by itself once its own token has expired or was refused. See "Tabs" in docs/internals/CopyProtocol.md.
 */
export class TabMembership {
  /** It is undefined in Node, which has no tabs. */
  private admission: Admission|undefined;
  private firstToken = "";
  private cancelTimers: (() => void)|undefined;

  /** @param running Aborting it ends the membership. The membership aborts it when the tab must leave. */
  constructor(
      private readonly api: Api, private readonly endpoint: Endpoint, private readonly running: AbortController) {
    onAbort(running.signal, () => this.cancelTimers?.());
  }

  /** Returns a secret that is equal for the clients that may share a stream. */
  async join(): Promise<string> {
    const {signal} = this.running;
    await this.api.transport.tokens.authorize(signal, BACKGROUND, async token => {
      this.firstToken = token;
      if (!isNode()) this.admission = await this.ask(token);
    });
    signal.throwIfAborted();
    return this.admission?.channel ?? this.firstToken;
  }

  /** Call it before the client offers its own stream. A new token can belong to another login. */
  checkToken(): void {
    if (!isNode() && this.api.transport.tokens.latest !== this.token) throw new Handover("the token was renewed");
  }

  /** Call it once the stream is ready. */
  watchToken(): void {
    const {admission, running} = this;
    if (!admission) return;
    const {tokens} = this.api.transport;
    const leave = (token: string) => {
      if (token === this.token || token === tokens.latest) running.abort(new Handover("the token was refused"));
    };
    tokens.refusalListeners.add(leave);
    onAbort(running.signal, () => tokens.refusalListeners.delete(leave));
    this.schedule(admission);
  }

  /** Call it before each event, because the timer for the expiry can be late. */
  checkExpiry(): void {
    if (this.admission && remainingMs(this.admission) <= 0) throw expired();
  }

  private get token(): string {
    return this.admission?.token ?? this.firstToken;
  }

  private async ask(token: string): Promise<Admission> {
    const {api, endpoint, running} = this;
    const request = {...api.untypedRequest("GET ~/copies/channel", {}, BACKGROUND), marker: "channel"};
    // The hub counts from a later moment, so the tab leaves early rather than late.
    const [now, wallMs] = [performance.now(), Date.now()];
    const response = await api.transport.sendWithToken(endpoint, request, token, running.signal);
    const {channel, expiresInMs = Infinity} = fromWire<{channel: string, expiresInMs?: number}>(response);
    return {token, channel, expiry: {now: now + expiresInMs, wallMs: wallMs + expiresInMs}};
  }

  private schedule(admission: Admission): void {
    this.cancelTimers?.();
    const ms = remainingMs(admission);
    if (ms === Infinity || this.running.signal.aborted) return;
    const timers = [after(ms, () => this.running.abort(expired()), BACKGROUND)];
    const pauseMs = Math.max(ms - RENEWAL_LEAD_MS, ms / 2);
    if (this.api.transport.tokens.canRenew && pauseMs >= MIN_RENEWAL_PAUSE_MS) {
      timers.push(after(pauseMs, () => void this.renew(admission), BACKGROUND));
    }
    this.cancelTimers = () => timers.forEach(cancel => cancel());
  }

  /** Ignores errors, because the current token is still valid. The connection after its expiry reports them. */
  private async renew(current: Admission): Promise<void> {
    const renewal = this.api.transport.tokens.renewEarly(this.running.signal, token => this.ask(token));
    const next = await renewal.catch(() => current);
    if (next.channel !== current.channel) return this.running.abort(new Handover("the login has changed"));
    this.admission = next;
    this.schedule(next);
  }
}

function remainingMs({expiry}: Admission): number {
  return Math.min(expiry.now - performance.now(), expiry.wallMs - Date.now());
}

function expired(): Handover {
  return new Handover("the token has expired");
}
