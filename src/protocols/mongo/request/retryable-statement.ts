/** Identifies the statements of retryable writes, so that each is applied only once. */
import type { RetryableWriteAttempt } from "../../../engine/documents/documents-api.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import type { CommandCall } from "../command.ts";

/**
 * Returns the identity of a statement, or undefined if the write is not retryable. `multi` names
 * the option that makes the statement affect several documents, if any; such a statement cannot be
 * retryable, so this throws.
 */
export function retryableStatementId(
  { once }: Pick<CommandCall, "once">,
  statement: number,
  multi?: string,
): RetryableWriteAttempt | undefined {
  if (once === undefined) return undefined;
  if (multi !== undefined) {
    throw mqlError("InvalidOptions", `Cannot use (or request) retryable writes with ${multi}`);
  }
  const { session, number, mayBeDone } = once;
  return { session, number, statement, mayBeDone };
}
