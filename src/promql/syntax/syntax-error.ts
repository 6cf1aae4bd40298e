/** Errors that point to a position in the query. */
import { CronosError, isCronosError } from "../../base/errors.ts";

/** A token or a node. */
export interface Positioned {
  readonly position: string;
}

export function syntaxError({ position }: Positioned, reason: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", `Invalid PromQL at ${position}: ${reason}`, {
    details: { position },
  });
}

export function experimentalError(at: Positioned, feature: string): CronosError {
  return syntaxError(at, `${feature} is experimental in Prometheus and is not supported`);
}

export function nativeHistogramError(at: Positioned, feature: string): CronosError {
  return syntaxError(at, `${feature} needs native histograms, which are not supported`);
}

/** Adds a position to the INVALID_ARGUMENT error that `action` may throw. */
export function withPosition<T>(at: Positioned, action: () => T): T {
  try {
    return action();
  } catch (error) {
    if (!isCronosError(error, "INVALID_ARGUMENT")) throw error;
    throw syntaxError(at, error.message.replace(/^Invalid/, "invalid"));
  }
}
