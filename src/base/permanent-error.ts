/** Failures that are not retried. */
import { isError } from "./any-realm.ts";

/** Thrown by a handler or a workflow step when a retry cannot help: the work fails at once. */
export class PermanentError extends Error {
  override name = "PermanentError";
}

/**
 * Returns whether `error` is a PermanentError. Also matches by name, because a bundler or test
 * runner may load this package twice.
 */
export function isPermanentError(error: unknown): boolean {
  try {
    return error instanceof PermanentError || (isError(error) && error.name === "PermanentError");
  } catch {
    // A value that throws when inspected, such as a revoked proxy, is not a PermanentError.
    return false;
  }
}
