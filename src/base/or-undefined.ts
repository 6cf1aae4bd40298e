/** For attempts whose failure needs no explanation. */

/** The result of `attempt`, or undefined if it throws. */
export function orUndefined<T>(attempt: () => T): T | undefined {
  try {
    return attempt();
  } catch {
    return undefined;
  }
}
