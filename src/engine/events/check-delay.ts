/** Validates delay arguments. */
import { CronosError } from "../../base/errors.ts";

/** The longest allowed delay, about 35 years. */
export const DELAY_MS_MAX = 2 ** 40;

/** Throws INVALID_ARGUMENT unless `ms` is a whole number of ms, 0 or more. */
export function checkDelay(what: string, ms: unknown): void {
  if (Number.isInteger(ms) && (ms as number) >= 0 && (ms as number) <= DELAY_MS_MAX) return;
  throw new CronosError(
    "INVALID_ARGUMENT",
    `${what} must be a whole number of ms from 0 to ${DELAY_MS_MAX}: got ${String(ms)}`,
  );
}
