// Lets a worker notice that a handler has completed its own task, so that the ended lease does not count as lost.

/** By lease token, which is unique across swarms. */
const watches = new Map<string, CompletionWatch>();

/** Call it when a completion is sent. `isAccepted` resolves to its outcome. A rejection counts as false. */
export function noteCompletion(token: string, isAccepted: Promise<boolean>): void {
  const outcome = isAccepted.catch(() => false);
  watches.get(token)?.add(outcome);
}

/** Follows the completions that this process sends for one lease. */
export class CompletionWatch {
  private outcome: Promise<boolean> = Promise.resolve(false);

  constructor(private readonly token: string, private readonly onCompleted: () => void) {
    watches.set(token, this);
  }

  add(outcome: Promise<boolean>): void {
    this.outcome = this.outcome.then(isAccepted => isAccepted || outcome);
    void outcome.then(isAccepted => isAccepted && this.onCompleted());
  }

  /** Waits for the completions that have been sent so far. */
  isCompleted(): Promise<boolean> {
    return this.outcome;
  }

  stop(): void {
    watches.delete(this.token);
  }
}
