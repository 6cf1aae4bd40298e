/**
 * The seeds and the length of randomised tests. The runner sets TEST_SEED (tools/testing/seed.ts).
 * With TORTURE=1, which `npm run torture` sets, the same tests run long.
 */

/** Whether this is a long run. */
export const isTorture = process.env["TORTURE"] === "1";

/** The seed from which all randomness of a test run is derived. */
export const testSeed = Number(process.env["TEST_SEED"] ?? 1);

/** Returns the number of rounds to run: `long` in a torture run, otherwise `small`. */
export function rounds(small: number, long: number): number {
  return isTorture ? long : small;
}

/** Returns consecutive seeds starting at the run's seed, so TEST_SEED=n runs seed n first. */
export function seeds(small: number, long = small): number[] {
  return Array.from({ length: rounds(small, long) }, (_, n) => testSeed + n);
}

/** Calls `run` and adds the seed to the message of any error, so that it can be replayed. */
export async function reportSeedOnFailure<T>(seed: number, run: () => Promise<T>): Promise<T> {
  try {
    return await run();
  } catch (error) {
    const failure = error instanceof Error ? error : new Error(String(error));
    failure.message = `TEST_SEED=${seed} replays this: ${failure.message}`;
    throw failure;
  }
}
