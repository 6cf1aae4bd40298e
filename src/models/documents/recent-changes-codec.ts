/**
 * Encodes and merges the recent document changes that other shards send to shard 0 when a client
 * starts watching a bucket, a namespace or the database.
 */
import { decodeChange, encodeChange } from "./changes.ts";
import type { StoredChange } from "./changes.ts";

export interface EncodedRecentChanges {
  /** The encoded changes, oldest first. */
  readonly rows: readonly Buffer[];
  /** The commit time of the newest change that is missing from `rows`, or -1 if none is missing. */
  readonly lostAt: number;
}

const removals: ReadonlySet<string> = new Set(["drop", "rename", "dropDatabase"]);

export function commitTimeOf(change: StoredChange): number {
  return change.happenedAt ?? 0;
}

/** Encodes the newest changes that fit in `bytesMax` and marks older changes as lost. */
export function encodeRecentChanges(
  all: StoredChange[],
  lostAt: number,
  bytesMax: number,
): EncodedRecentChanges {
  const rows: Buffer[] = [];
  let bytes = 0;
  const missing = all.findLast((change) => {
    const row = encodeChange(change, 0);
    if ((bytes += row.length) <= bytesMax) rows.push(row);
    return bytes > bytesMax;
  });
  return { rows: rows.toReversed(), lostAt: Math.max(lostAt, missing?.happenedAt ?? -1) };
}

/** Decodes the changes from all shards and returns them oldest first. */
export function decodeRecentChanges(parts: readonly EncodedRecentChanges[]): StoredChange[] {
  const all = parts.flatMap(({ rows }) => rows.map((row) => decodeChange(0, row)));
  all.sort((a, b) => a.time - b.time);
  return all.map((change) => ({ ...change, happenedAt: change.time }));
}

/**
 * Merges local and remote changes by time. Within one millisecond, remote document writes come
 * after the creation of a bucket and before its removal.
 */
export function* mergeChangesByTime(
  own: Iterable<StoredChange>,
  others: readonly StoredChange[],
): Iterable<StoredChange> {
  let at = 0;
  for (const change of own) {
    const end = commitTimeOf(change) + (removals.has(change.kind) ? 1 : 0);
    for (let next = others[at]; next && commitTimeOf(next) < end; next = others[++at]) yield next;
    yield change;
  }
  yield* others.slice(at);
}
