/** Makes the browser ask the user before the page closes. Outside a page, it does nothing. */
export class UnloadWarning {
  private isOn = false;
  private readonly ask = (event: BeforeUnloadEvent) => {
    event.preventDefault();
    // Chromium before version 119 needs this too.
    event.returnValue = true;
  };

  /** The listener exists only while it is needed, because it can keep a page out of the back/forward cache. */
  set(isOn: boolean): void {
    // Deno also has this event, where cancelling it keeps the process alive.
    if (isOn === this.isOn || !globalThis.document) return;
    this.isOn = isOn;
    if (isOn) {
      globalThis.addEventListener?.("beforeunload", this.ask);
    } else {
      globalThis.removeEventListener?.("beforeunload", this.ask);
    }
  }
}
