/**
 * Lets consumers write to a full namespace or cache, and bounds what they add. The bound is a
 * multiple of the usage without their additions. Unlike the usage at the first rejection, that
 * figure is the same on all shards, and follows a measurement that is still in progress.
 */
import { BOOKKEEPING_BYTES } from "../../shard/write-usage.ts";
import type { UsagePart } from "../../shard/write-usage.ts";

/**
 * A pending entry or a finished job can be larger than the queued item. Writes that only consume
 * have the highest ceiling, so they continue when bookkeeping has reached its own. The output of jobs
 * has the lowest, because a single job can write any amount.
 */
const CEILING_FACTORS = { output: 2, bookkeeping: 3, declared: 4 };
/** Leaves room for a few jobs under a tiny limit. */
const CEILING_EXTRA_BYTES = 4 * BOOKKEEPING_BYTES;

export type Growth = Omit<UsagePart, "owner" | "storedBytes">;

/** The state of a quota or a cache on all shards. */
export interface Fullness {
  readonly max: number;
  readonly usedBytes: number;
  readonly overdraftBytes: number;
}

/** What writes on this shard have added, less what they have removed, since the limit was reached. */
export class Overdraft {
  bytes = 0;

  note(ownBytes: number, { isFull }: { readonly isFull: boolean }): void {
    this.bytes = isFull ? this.bytes + ownBytes : 0;
  }
}

/** Whether a write that does not fit is accepted, because it consumes. */
export function mayOverdraw(growth: Growth, fullness: Fullness): boolean {
  const { bytes, ownBytes, consumedBytes, defines } = growth;
  if (defines || consumedBytes === undefined) return false;
  if (ownBytes > consumedBytes + BOOKKEEPING_BYTES) return false;
  return isBelowCeiling(ownBytes > consumedBytes ? "bookkeeping" : "declared", bytes, fullness);
}

export function isBelowCeiling(
  kind: keyof typeof CEILING_FACTORS,
  bytes: number,
  { max, usedBytes, overdraftBytes }: Fullness,
): boolean {
  const base = Math.max(max, usedBytes - overdraftBytes) + CEILING_EXTRA_BYTES;
  return usedBytes + bytes <= CEILING_FACTORS[kind] * base;
}

/** Adds up the parts of a cross-shard transaction. */
export function totalGrowth(parts: readonly Growth[]): Growth {
  const consumed = parts.flatMap(({ consumedBytes }) => consumedBytes ?? []);
  return {
    bytes: parts.reduce((sum, { bytes }) => sum + bytes, 0),
    ownBytes: parts.reduce((sum, { ownBytes }) => sum + ownBytes, 0),
    // A command on several shards declares its bytes on each of them.
    consumedBytes: consumed.length === 0 ? undefined : Math.max(...consumed),
    defines: parts.some(({ defines }) => defines),
  };
}
