/** Imports and exports slow down to the rates that their user is allowed. */

/** Ms, if the server's error is of a rate; a quota does not end by waiting. */
export function rateWaitMs(error: string): number | undefined {
  const [, ms] = / exceeded: at most \d+ \w+ a second; retry after (\d+) ms/.exec(error) ?? [];
  return ms === undefined ? undefined : Number(ms);
}
