/**
 * Detects Unix times in seconds where milliseconds are expected. As milliseconds they are days of
 * 1970, so an event would fire at once. They have ten digits until the year 2286, and January to
 * April of 1970 are not meant; smaller numbers, such as 1 for "at once", are fine.
 *
 * If the clock itself shows 1970, it is a test's, and such a time may be meant.
 */
import { CronosError } from "../../../base/errors.ts";

const first = 1e9;
const end = 1e10;

/** The expected value, for errors. */
export const millisecondsExpected = "Unix milliseconds (this looks like seconds: multiply by 1000)";

/** Whether `time` can only be meant as seconds; `now` is Unix ms. */
export function looksLikeSeconds(time: number, now: number): boolean {
  return time >= first && time < end && now >= end;
}

/** Throws INVALID_ARGUMENT, which names `what`, for a time in seconds. */
export function refuseSeconds(what: string, time: number | undefined, now: number): void {
  if (time === undefined || !looksLikeSeconds(time, now)) return;
  throw new CronosError("INVALID_ARGUMENT", `${what} must be ${millisecondsExpected}: got ${time}`);
}
