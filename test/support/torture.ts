/**
 * The seeds and the length of randomised tests. The runner sets TEST_SEED (tools/testing/seed.ts).
 * With TORTURE=1, which `npm run torture` sets, the same tests run long.
 */

/** Whether this is a long run. */
export const isTorture = process.env["TORTURE"] === "1";

/** All randomness of a test run derives from it. */
export const testSeed = Number(process.env["TEST_SEED"] ?? 1);

/** How many rounds (or operations, or seconds) to run: `small` usually, `long` in torture. */
export function rounds(small: number, long: number): number {
  return isTorture ? long : small;
}

/** Consecutive seeds, from the run's seed on: so TEST_SEED=n runs seed n first. */
export function seeds(small: number, long = small): number[] {
  return Array.from({ length: rounds(small, long) }, (_, n) => testSeed + n);
}

/** Runs `run`, and says how to replay it when it fails. */
export async function replayable<T>(seed: number, run: () => Promise<T>): Promise<T> {
  try {
    return await run();
  } catch (error) {
    const failure = error instanceof Error ? error : new Error(String(error));
    failure.message = `TEST_SEED=${seed} replays this: ${failure.message}`;
    throw failure;
  }
}
