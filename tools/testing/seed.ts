/** The seed of a run's random tests, which they read in test/support/torture.ts. */
import { randomInt } from "node:crypto";

/** Tests add small numbers to the seed, and must stay within 31 bits. */
const SEED_MAX = 2 ** 30;

export interface SeedSources {
  readonly environment: NodeJS.ProcessEnv;
  /** Whether the run is meant to find new cases. */
  readonly isSearch: boolean;
  /** The hash of the checked-out commit, if there is one. */
  readonly commit: () => string | undefined;
}

/** CI tries other cases with each commit, and the same ones when it is repeated. */
export function chooseSeed({ environment, isSearch, commit }: SeedSources): number {
  const named = environment["TEST_SEED"];
  if (named !== undefined) {
    if (/^\d+$/.test(named) && Number(named) < 2 * SEED_MAX) return Number(named);
    throw new Error(`TEST_SEED must be an integer from 0 to ${2 * SEED_MAX - 1}: got "${named}"`);
  }
  if (isSearch) return randomInt(SEED_MAX);
  if (environment["CI"] !== "true") return 1;
  const hash = commit();
  return hash === undefined ? randomInt(SEED_MAX) : Number.parseInt(hash.slice(0, 7), 16);
}
