/** Purges the dead letters that are older than their topic's `deadLetterRetentionMs`. */
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { decodeDeadLetterIndexEntry } from "../groups/dead-index.ts";
import type { LocatedDeadLetter } from "../groups/dead-index.ts";
import { redriveOrPurgeDeadLetter } from "../groups/dead-letters.ts";
import type { DeadLetterHooks } from "../groups/dead-letters.ts";
import type { Group } from "../groups/group.ts";
import { decodeFailedEvent } from "../groups/retry.ts";
import { deadLetterIndexPrefix, deadLetterKey, prefixUpperBound } from "../topics/rows.ts";

/** The limits on the index rows and on the bytes of dead letters that one operation reads. */
const OPERATION_ROWS = 256;
const OPERATION_BYTES = 4 * 1024 * 1024;

export interface DeadLetterExpiryStep {
  /** The index row to continue after, or undefined if no expired dead letter is left. */
  readonly next: Key | undefined;
  /** The time of death of the oldest dead letter that was kept, if the step has reached one. */
  readonly keptDeadAt: number | undefined;
}

/** Purges some of the group's dead letters that died at or before `until`, oldest first. */
export function purgeExpiredDeadLetters(
  tx: Transaction,
  { group, ...hooks }: DeadLetterHooks & { readonly group: Group },
  { after, until }: { readonly after: Key | undefined; readonly until: number },
): DeadLetterExpiryStep {
  const { topic } = group;
  const prefix = deadLetterIndexPrefix(topic.id, group.id);
  const start = after === undefined ? prefix : `${after}\0`;
  const expired: LocatedDeadLetter[] = [];
  let keptDeadAt: number | undefined;
  let last: Key | undefined;
  let bytes = 0;
  for (const row of tx.range(start, prefixUpperBound(prefix), { limit: OPERATION_ROWS })) {
    const { deadAt, partition, offset } = decodeDeadLetterIndexEntry(row);
    if (deadAt > until) {
      keptDeadAt = deadAt;
      break;
    }
    [last] = row;
    // The rows of a partition that is still being copied here belong to another shard.
    if (topic.partitionAt(partition) === undefined) continue;
    const value = tx.get(deadLetterKey(topic.id, group.id, { partition, offset }));
    if (value === undefined) continue;
    const failed = decodeFailedEvent(value);
    if (failed.deadAt <= until) expired.push({ partition, offset, failed });
    bytes += value.length;
    if (bytes >= OPERATION_BYTES) break;
  }
  for (const letter of expired) {
    redriveOrPurgeDeadLetter(tx, { group, letter, ...hooks }, { kind: "purged" });
  }
  return { next: keptDeadAt === undefined ? last : undefined, keptDeadAt };
}
