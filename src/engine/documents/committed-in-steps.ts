/** The end of a write that commits each of its steps, unless it is in a transaction. */
import { partlyApplied } from "../../base/outcome.ts";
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
    throw hasWritten() ? partlyApplied(error) : error;
  }
}
