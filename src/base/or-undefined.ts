/** Turns exceptions into undefined, for callers that do not need the reason for a failure. */

/** Returns the result of `attempt`, or undefined if it throws. */
export function tryOrUndefined<T>(attempt: () => T): T | undefined {
  try {
    return attempt();
  } catch {
    return undefined;
  }
}
