// A browser suspends a page in its back/forward cache, and may freeze a background tab. The page's connections stay
// open meanwhile, and count against the limit of six that all tabs share.

import {abortable} from "../abort.js";

/** Watches for the next time that the page is suspended or closed. Outside a page, that never happens. */
export class Suspension {
  hasBegun = false;
  private readonly cleanups: Array<() => void> = [];
  private readonly ended: Promise<void>;

  constructor(onBegin: () => void) {
    const begin = () => {
      if (this.hasBegun) return;
      this.hasBegun = true;
      onBegin();
    };
    this.ended = new Promise(resolve => {
      const end = () => this.hasBegun && resolve();
      this.listen(globalThis, "pagehide", begin);
      this.listen(globalThis, "pageshow", end);
      this.listen(globalThis.document, "freeze", begin);
      this.listen(globalThis.document, "resume", end);
    });
  }

  /** Resolves once the page has been suspended, and runs again. */
  waitForEnd(signal: AbortSignal): Promise<void> {
    return abortable(this.ended, signal);
  }

  dispose(): void {
    for (const cleanup of this.cleanups) cleanup();
  }

  private listen(target: Partial<EventTarget>|undefined, type: string, listener: () => void): void {
    target?.addEventListener?.(type, listener);
    this.cleanups.push(() => target?.removeEventListener?.(type, listener));
  }
}
