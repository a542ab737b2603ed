import {isTokenProblem} from "../errors.js";
import {Backoff} from "./backoff.js";

/** Repeats `attempt` while the token function has no valid token, until `patienceMs` pass or `signal` is aborted. */
export async function outlastTokenProblems<T>(
    patienceMs: number, signal: AbortSignal, attempt: () => Promise<T>): Promise<T> {
  const backoff = new Backoff(patienceMs, signal);
  while (true) {
    try {
      return await attempt();
    } catch (error) {
      if (!isTokenProblem(error) || !await backoff.pause().catch(() => false)) throw error;
    }
  }
}
