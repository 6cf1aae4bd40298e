/**
 * What a failed call means for its sender. Every hop between processes, and every client, decides
 * by this classification whether to send a call again.
 *
 *   done      It ran, and the error is its result.                  Return the error.
 *   not run   It was refused before it changed anything.            It may be sent again.
 *   moved     It was not run, because its data has a new owner.     Route it again.
 *   unknown   The reply was lost.                                   Repeat only a read, or a write
 *                                                                   that is deduplicated.
 *
 * The outcome is in the error's details. Their names are part of the protocol between nodes.
 */
import { CronosError, isCronosError } from "./errors.ts";

export type FailedCallOutcome = "done" | "not run" | "moved" | "unknown";

type Details = CronosError["details"];

export function outcomeOfFailedCall(error: unknown): FailedCallOutcome {
  if (!isCronosError(error)) return "done";
  const { isAnswerLost, isMoving, isMapOutdated, wasRun } = error.details;
  if (isAnswerLost === true) return "unknown";
  if (isMoving === true || isMapOutdated === true) return "moved";
  return wasRun === false ? "not run" : "done";
}

/** Returns whether the call has provably changed nothing, so that it may be sent again. */
export function wasNotRun(error: unknown): boolean {
  const outcome = outcomeOfFailedCall(error);
  return outcome === "not run" || outcome === "moved";
}

export function notRunError(message: string, details: Details = {}): CronosError {
  return new CronosError("UNAVAILABLE", message, { details: { ...details, wasRun: false } });
}

export function movedError(message: string, details: Details = {}): CronosError {
  return notRunError(message, { ...details, isMoving: true });
}

export function unknownOutcomeError(message: string): CronosError {
  return new CronosError("UNAVAILABLE", message, { details: { isAnswerLost: true } });
}

/**
 * Returns the error to report when a call fails after committing some of its steps. The error must
 * not suggest that the whole call was refused, or the sender would repeat the committed steps.
 */
export function partlyAppliedError(error: unknown): unknown {
  if (!isCronosError(error) || isPartlyApplied(error) || outcomeOfFailedCall(error) === "unknown")
    return error;
  if (error.kind !== "retry" && error.kind !== "closed" && error.code !== "TOO_LARGE") return error;
  const prefix = "The request was applied only in part";
  // If the error says that the call was not run, replace its message, because part of the call ran.
  const isRefusal = wasNotRun(error);
  const reason = isRefusal ? "a shard became unavailable" : error.message;
  const details = { ...(!isRefusal && error.details), isPartlyApplied: true };
  return new CronosError(error.code, `${prefix}: ${reason}`, { cause: error, details });
}

/**
 * The suffix for the error message of a partly applied write. It is a suffix because clients match
 * on the message's beginning.
 */
export const PARTLY_APPLIED_ERROR_SUFFIX = " (the request was applied only in part)";

/** Works like partlyAppliedError(), but also marks an error that the request itself has caused. */
export function afterCommittedSteps(thrown: unknown): unknown {
  const error = partlyAppliedError(thrown);
  if (!isCronosError(error) || error.kind !== "request" || isPartlyApplied(error)) return error;
  const details = { ...error.details, isPartlyApplied: true };
  return new CronosError(error.code, error.message + PARTLY_APPLIED_ERROR_SUFFIX, {
    cause: error,
    details,
  });
}

/**
 * Rethrows `error` marked as partly applied. Use it in catch() once an earlier step has committed.
 */
export function throwPartlyApplied(error: unknown): never {
  throw partlyAppliedError(error);
}

export function isPartlyApplied(error: unknown): boolean {
  return isCronosError(error) && error.details["isPartlyApplied"] === true;
}

/**
 * Waits for all writes of one call, each of which commits by itself. If any fails, the error
 * describes the whole call.
 */
export async function awaitAllWrites<T>(writes: readonly T[]): Promise<Awaited<T>[]> {
  const results = await Promise.allSettled(writes);
  const errors = results.flatMap((each): unknown[] => ("reason" in each ? [each.reason] : []));
  if (errors.length === 0) return Promise.all(writes);
  const error =
    errors.find((each) => outcomeOfFailedCall(each) === "unknown") ??
    errors.find(isPartlyApplied) ??
    errors[0];
  const hasApplied = errors.length < writes.length || errors.some(isPartlyApplied);
  throw hasApplied ? partlyAppliedError(error) : error;
}
