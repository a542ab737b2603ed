import {HubError, NotTheHubError, UnreachableError} from "../errors.js";

interface Circumstances {
  /** The request certainly had no effect. */
  hadNoEffect?: boolean;
  /** A retry will not help, because the address or the server is wrong. */
  isPermanent?: boolean;
  retryAfterMs?: number;
  /** What the user can do about the fault, if more is known than that the hub did not respond. */
  advice?: string;
}

/** Why one attempt got no usable response. Callers never see a fault, only the error that it becomes. */
export class Fault {
  readonly isPermanent: boolean;
  readonly retryAfterMs: number;
  /** Whether the attempt may have taken effect. */
  readonly isUncertain: boolean;
  readonly advice: string|undefined;

  constructor(readonly error: Error, circumstances: Circumstances = {}) {
    const isRejection = error instanceof HubError && error.code !== "outcome_unknown";
    this.isUncertain = !circumstances.hadNoEffect && !isRejection;
    this.isPermanent = circumstances.isPermanent ?? false;
    this.retryAfterMs = circumstances.retryAfterMs ?? 0;
    this.advice = circumstances.advice;
  }

  get summary(): string {
    // A failed connection to a name with several addresses has a code but no message.
    return this.error.message || String((this.error as {code?: string}).code);
  }

  /** The error to throw if this was the last attempt. `mayHaveApplied` covers the earlier attempts too. */
  toError(request: string, mayHaveApplied: boolean): Error {
    const {error} = this;
    if (error instanceof NotTheHubError && this.isPermanent) return error;
    // The hub's rejection of one attempt says nothing about an earlier attempt whose response was lost.
    if (error instanceof HubError && !mayHaveApplied) return error;
    const usualAdvice = this.isPermanent ? "check the address and its TLS certificate" :
                                           "check that 'moai-flow serve' runs at this address";
    const advice = mayHaveApplied ? "the write may have been applied" : this.advice ?? usualAdvice;
    return new UnreachableError(`${request}: ${this.summary}; ${advice}`, mayHaveApplied, error);
  }
}
