/**
 * Detects Unix times given in seconds where milliseconds are expected. Such a time has ten digits
 * until the year 2286. Read as milliseconds, it falls between January and April 1970, so the event
 * would fire immediately. Smaller numbers, such as 1 for "immediately", are accepted.
 *
 * If the clock itself shows 1970, it is a test clock, and the check is skipped.
 */
import { CronosError } from "../../../base/errors.ts";

const first = 1e9;
const end = 1e10;

/** The description of the expected value in error messages. */
export const secondsInsteadOfMsHint =
  "Unix milliseconds (this looks like seconds: multiply by 1000)";

/** Returns whether `time` is almost certainly in seconds. `now` is in Unix ms. */
export function looksLikeSeconds(time: number, now: number): boolean {
  return time >= first && time < end && now >= end;
}

/** Throws INVALID_ARGUMENT, which names `what`, for a time in seconds. */
export function rejectTimeInSeconds(what: string, time: number | undefined, now: number): void {
  if (time === undefined || !looksLikeSeconds(time, now)) return;
  throw new CronosError(
    "INVALID_ARGUMENT",
    `${what} must be ${secondsInsteadOfMsHint}: got ${time}`,
  );
}
