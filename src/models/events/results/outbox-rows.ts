/** Reads the keys of the stored messages of outbox.ts. */
import type { Key } from "../../../base/key.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { outboxPrefix, prefixUpperBound } from "../topics/rows.ts";

export function lastOutboxKey(view: ReadView): Key | undefined {
  const [row] = view.range(outboxPrefix, prefixUpperBound(outboxPrefix), {
    reverse: true,
    limit: 1,
  });
  return row?.[0];
}

/** A draft can add messages before one that is being delivered, so `last` may not go last. */
export function hasMessagesUpTo(view: ReadView, last: Key | undefined): boolean {
  if (last === undefined) return false;
  return (
    view.get(last) !== undefined || [...view.range(outboxPrefix, last, { limit: 1 })].length > 0
  );
}
