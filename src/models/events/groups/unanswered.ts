/**
 * Errors of attempts that ended without an answer. The texts are the database's own, so that a dead
 * letter shows whether its consumer rejected it. If it did not, an acknowledgement that comes too
 * late still counts.
 */
export const unanswered = {
  gone: "Connection of the consumer ended before it answered",
  notBack: "Consumer did not come back",
  tooLate: (ackTimeoutMs: number): string => `${late} ${ackTimeoutMs} ms`,
} as const;

const late = "Not acknowledged within";

/** Whether the attempt with this error was never answered. */
export function isUnanswered(error: string): boolean {
  return error === unanswered.gone || error === unanswered.notBack || error.startsWith(late);
}

/** Why a delivery is revoked whose event no longer exists in its place. */
export const cancelledReason = "Event was cancelled or moved";
