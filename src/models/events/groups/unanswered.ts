/**
 * Defines the error messages of attempts that ended without a response from the consumer. These
 * fixed texts distinguish such dead letters from events that a consumer rejected. Only an
 * unanswered attempt can still be acknowledged late.
 */
export const noResponseErrorMessages = {
  gone: "Connection of the consumer ended before it answered",
  notBack: "Consumer did not come back",
  tooLate: (ackTimeoutMs: number): string => `${late} ${ackTimeoutMs} ms`,
} as const;

const late = "Not acknowledged within";

/** Returns whether the error means that the consumer never responded to the attempt. */
export function isNoResponseError(error: string): boolean {
  return (
    error === noResponseErrorMessages.gone ||
    error === noResponseErrorMessages.notBack ||
    error.startsWith(late)
  );
}

/** The reason given when a delivery is revoked because its event was cancelled or rescheduled. */
export const cancelledReason = "Event was cancelled or moved";
