/** Recognizes rate limit errors, so that imports and exports can slow down to the allowed rate. */

/**
 * Returns the milliseconds to wait after a rate limit error, or undefined for other errors. Waiting
 * does not help with a quota.
 */
export function parseRateLimitWaitMs(error: string): number | undefined {
  const [, ms] = / exceeded: at most \d+ \w+ a second; retry after (\d+) ms/.exec(error) ?? [];
  return ms === undefined ? undefined : Number(ms);
}
