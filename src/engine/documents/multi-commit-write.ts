/**
 * Finishes a long write that commits step by step, and marks its errors as partly applied. In a
 * transaction the steps are not committed separately, so nothing needs to be done.
 */
import { afterCommittedSteps } from "../../base/outcome.ts";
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
