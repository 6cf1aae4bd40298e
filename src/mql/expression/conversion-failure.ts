/** Errors of $convert, which onError can catch. */
import { mqlError } from "../mql-error.ts";

/**
 * Creates the error for a value that $convert cannot convert. `state` is a detail that is appended
 * to the message verbatim.
 */
export function conversionFailureError(what: string, state: string): Error {
  return mqlError("ConversionFailure", `${what} in $convert with no onError value${state}`);
}
