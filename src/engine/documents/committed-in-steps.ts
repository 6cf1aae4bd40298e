/** The end of a write that commits each of its steps, unless it is in a transaction. */
import { CronosError, isCronosError } from "../../base/errors.ts";
import { isPartlyApplied, partlyApplied } from "../../base/outcome.ts";
import type { CallContext } from "../sessions/call-context.ts";

/**
 * Waits until the last step is durable. Otherwise the protocol would report the loss of that step
 * as a refusal of the whole call, and the client would repeat the earlier steps.
 */
export async function committedInSteps<T>(
  context: CallContext,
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

/** Follows the message of an error in the data, whose beginning clients match. */
export const PARTLY_APPLIED_NOTE = " (the request was applied only in part)";

function afterCommittedSteps(thrown: unknown): unknown {
  const error = partlyApplied(thrown);
  if (!isCronosError(error) || error.kind !== "request" || isPartlyApplied(error)) return error;
  const details = { ...error.details, isPartlyApplied: true };
  return new CronosError(error.code, error.message + PARTLY_APPLIED_NOTE, {
    cause: error,
    details,
  });
}
