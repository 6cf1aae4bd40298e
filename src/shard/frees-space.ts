/**
 * Decides whether an operation removes more data than it adds, and is therefore allowed on a full
 * disk. The decision is based on the operation's writes rather than its name, so it covers every
 * way of deleting data, including future ones.
 */
import type { Key } from "../base/key.ts";
import type { ReadView } from "../store/base-tree.ts";
import type { WriteSink } from "./write-overlay.ts";
import { BOOKKEEPING_BYTES } from "./write-usage.ts";
import type { DiskPart } from "./write-usage.ts";

/** The rows of deleted ranges that netAddedBytes() reads. */
const RANGE_ROWS_MAX = 10_000;

/** Returns why a transaction must be rejected, unless its parts together consume or free space. */
export function refusalOfDiskParts(parts: readonly DiskPart[]): string | undefined {
  const added = parts.reduce((sum, { addedBytes }) => sum + addedBytes, 0);
  const consumed = parts.flatMap(({ consumedBytes }) => consumedBytes ?? []);
  const allowed = consumed.length === 0 ? 0 : Math.max(...consumed) + BOOKKEEPING_BYTES;
  return added < allowed ? undefined : parts.find(({ refusal }) => refusal)?.refusal;
}

/** Returns an upper bound of the bytes that the writes add, less those that they remove. */
export function netAddedBytes(writes: (sink: WriteSink) => void, before: ReadView): number {
  const removed = new Map<Key, number>();
  let added = 0;
  let limit = RANGE_ROWS_MAX;
  const remove = (key: Key, value = before.get(key)): void => {
    if (value !== undefined) removed.set(key, key.length + value.length);
  };
  writes({
    put: (key, value) => {
      added += key.length + value.length;
      remove(key);
    },
    delete: (key) => remove(key),
    deleteRange: (start, end) => {
      for (const [key, value] of before.range(start, end)) {
        if (--limit < 0) return;
        remove(key, value);
      }
    },
  });
  for (const bytes of removed.values()) added -= bytes;
  return added;
}

/**
 * Returns whether the writes free space. `writes` sends the operation's writes to a sink, and
 * `before` is the state before the operation. The first `allowed` added bytes are not counted (see
 * Transaction.useReserve()).
 */
export function isSpaceFreedByWrites(
  writes: (sink: WriteSink) => void,
  before: ReadView,
  allowed: number,
): boolean {
  if (allowed === Infinity) return true;
  let added = -allowed;
  writes({
    put: (key, value) => {
      added += key.length + value.length;
    },
    delete: () => {},
    deleteRange: () => {},
  });
  if (added <= 0) return true;
  let removed = 0;
  const remove = (key: Key): void => {
    if (removed > added) return;
    const value = before.get(key);
    if (value !== undefined) removed += key.length + value.length;
  };
  writes({
    put: remove,
    delete: remove,
    deleteRange: (start, end) => {
      if (removed > added) return;
      // Stop as soon as the result is known, because the range may cover the whole database.
      for (const [key, value] of before.range(start, end)) {
        removed += key.length + value.length;
        if (removed > added) return;
      }
    },
  });
  return removed > added;
}
