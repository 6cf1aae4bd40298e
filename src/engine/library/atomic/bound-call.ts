/** The calls of atomic() as the code that runs them sees them. See docs/design/transactions.md. */
import { CronosError, isCronosError } from "../../../base/errors.ts";
import type { AsyncTransactionWithoutJobs } from "../async-transaction-api.ts";
import type { Expectation } from "./expectation.ts";

/** A larger list would hold the thread while its request is encoded or decoded. */
export const ATOMIC_CALLS_MAX = 10_000;

/** A call on the `tx` of one attempt. */
export interface BoundCall {
  /** Whether the call takes effect at commit, so that the database gives it no result. */
  readonly isDeferred: boolean;
  readonly expectation?: Expectation | undefined;
  /** Set on the call that stores the results of the others as a step of a workflow. */
  readonly storesResults?: true | undefined;
  run(earlierResults: readonly unknown[]): Promise<unknown>;
}

export interface AtomicAttempt {
  readonly tx: AsyncTransactionWithoutJobs;
  /** Runs or records the calls. The returned function gives their results after the commit. */
  run(calls: readonly BoundCall[]): Promise<() => Promise<unknown[]>>;
}

/** Returns whether an operation such as "events.publish" takes effect only at commit. */
export function isDeferredOperation(name: string): boolean {
  return /^(?:events|series|jobs|workflows)\./.test(name);
}

/** Adds the position of the failed call to an error, as the detail `call`. */
export function errorOfCall(position: number | undefined, error: unknown): unknown {
  if (position === undefined || !isCronosError(error)) return error;
  const details = { ...error.details, call: position };
  return new CronosError(error.code, error.message, { cause: error.cause, details });
}
