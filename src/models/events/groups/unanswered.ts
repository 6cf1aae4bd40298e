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

/**
 * The reasons given when the server recalls deliveries that it takes to be only buffered. A remote
 * handler may have started one of them meanwhile. Clients recognise a recall by its text.
 */
export const recallReasons = {
  paused: "It was paused",
  stuck: "Its consumer did not answer in time",
  otherIsFree: "Another consumer was free",
  otherIsQuicker: "Another consumer was quicker",
} as const;

export function isRecallReason(reason: string): boolean {
  return Object.values<string>(recallReasons).includes(reason);
}
