/**
 * Finishes a long write that commits step by step, and marks its errors as partly applied. In a
 * transaction the steps are not committed separately, so nothing needs to be done.
 */
import { CronosError, isCronosError } from "../../base/errors.ts";
import { isPartlyApplied, partlyAppliedError } from "../../base/outcome.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";

/**
 * Waits until the last step is durable. Otherwise the protocol would report the loss of that step
 * as a refusal of the whole call, and the client would repeat the earlier steps.
 */
export async function awaitMultiCommitWrite<T>(
  context: SessionCallContext,
  steps: Promise<T>,
  hasWritten: () => boolean,
): Promise<T> {
  if (!context.isAutocommit) return steps;
  try {
    return await steps.finally(() => context.settled());
  } catch (error) {
    throw hasWritten() ? afterCommittedSteps(error) : error;
  }
}

/**
 * The suffix for the error message of a partly applied write. It is a suffix because clients match
 * on the message's beginning.
 */
export const PARTLY_APPLIED_ERROR_SUFFIX = " (the request was applied only in part)";

function afterCommittedSteps(thrown: unknown): unknown {
  const error = partlyAppliedError(thrown);
  if (!isCronosError(error) || error.kind !== "request" || isPartlyApplied(error)) return error;
  const details = { ...error.details, isPartlyApplied: true };
  return new CronosError(error.code, error.message + PARTLY_APPLIED_ERROR_SUFFIX, {
    cause: error,
    details,
  });
}
