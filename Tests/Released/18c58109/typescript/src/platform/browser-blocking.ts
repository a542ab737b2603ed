// A browser does not tell a page why a request has failed. These checks find the cause from other evidence.

const LOOPBACK = /^(127(\.\d+){3}|\[::1\]|(.+\.)?localhost)$/;
const PRIVATE_NETWORK = /^((10\.\d+|192\.168|169\.254|172\.(1[6-9]|2\d|3[01]))(\.\d+){2}|\[f[cd]\w\w:.*|.+\.local)$/;

const isLocal = (host: string) => LOOPBACK.test(host) || PRIVATE_NETWORK.test(host);

/** Watches for signs that the browser blocks all requests to a hub. */
export class BrowserBlocking {
  private readonly hub: URL;
  private violatesPolicy = false;
  /** The browser keeps its state current. */
  private localAccess: PermissionStatus|undefined;
  private readonly noteViolation = ({blockedURI, disposition, effectiveDirective}: SecurityPolicyViolationEvent) => {
    const isForHub = `${blockedURI}/`.startsWith(`${this.hub.origin}/`);
    this.violatesPolicy ||= isForHub && disposition === "enforce" && effectiveDirective === "connect-src";
  };

  constructor(url: string) {
    this.hub = new URL(url);
    globalThis.addEventListener?.("securitypolicyviolation", this.noteViolation);
    const page = globalThis.location?.hostname;
    if (page && !isLocal(page) && isLocal(this.hub.hostname)) void this.queryLocalAccess();
  }

  /** Names the cause and the remedy. It is undefined if there is no sign of blocking. */
  get advice(): string|undefined {
    const {origin, protocol, hostname} = this.hub;
    if (this.violatesPolicy) return `the page's Content Security Policy blocks the hub; add ${origin} to connect-src`;
    if (this.localAccess && this.localAccess.state !== "granted") {
      return "the browser has not granted this page Local Network Access; serve the page over HTTPS, " +
          "and allow that access in the site's settings";
    }
    if (globalThis.location?.protocol === "https:" && protocol === "http:" && !isLocal(hostname)) {
      return "the browser blocks http:// requests from an https:// page as mixed content; put the hub behind HTTPS";
    }
    return undefined;
  }

  dispose(): void {
    globalThis.removeEventListener?.("securitypolicyviolation", this.noteViolation);
  }

  private async queryLocalAccess(): Promise<void> {
    const specific = LOOPBACK.test(this.hub.hostname) ? "loopback-network" : "local-network";
    for (const name of [specific, "local-network-access"]) {
      // A browser rejects the names of permissions that it does not have.
      this.localAccess ??=
          await globalThis.navigator?.permissions?.query({name: name as PermissionName}).catch(() => undefined);
    }
  }
}
