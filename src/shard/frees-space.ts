/**
 * Decides whether an operation removes more data than it adds, and is therefore allowed on a full
 * disk. The decision is based on the operation's writes rather than its name, so it covers every
 * way of deleting data, including future ones.
 */
import type { Key } from "../base/key.ts";
import type { ReadView } from "../store/base-tree.ts";
import type { WriteSink } from "./write-overlay.ts";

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
