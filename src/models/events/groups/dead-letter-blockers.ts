/**
 * Records which dead letters block their keys in an ordered group. Each has a separate "blocker"
 * row, because a seek or a change of the limits unblocks the key but keeps the dead letter.
 */
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { readEventTag } from "../messages/read-event-tag.ts";
import {
  deadLetterKeyToBlockerKey,
  blockingDeadLettersPrefix,
  prefixUpperBound,
} from "../topics/rows.ts";
import { keyTagIfDeadLettersBlock } from "./group-limits.ts";
import type { Group } from "./group.ts";

const mark = Buffer.alloc(1);

export function blockKeyByDeadLetter(
  tx: Transaction,
  group: Group,
  letter: { readonly row: Key; readonly event: Uint8Array },
): void {
  const tag = keyTagIfDeadLettersBlock(group.limits);
  if (tag === undefined || readEventTag(letter.event, Buffer.from(tag)) === undefined) return;
  tx.put(deadLetterKeyToBlockerKey(letter.row), mark);
  tx.onApplied(() => group.order?.added(letter.row, "dead"));
}

export function unblockKeyOfDeadLetter(tx: Transaction, group: Group, letterRow: Key): void {
  if (keyTagIfDeadLettersBlock(group.limits) === undefined) return;
  tx.delete(deadLetterKeyToBlockerKey(letterRow));
  tx.onApplied(() => group.order?.removed(letterRow));
}

export function unblockAllKeysOfGroup(tx: Transaction, group: Group): void {
  const prefix = blockingDeadLettersPrefix(group.topic.id, group.id);
  tx.deleteRange(prefix, prefixUpperBound(prefix));
  tx.onApplied(() => group.order?.invalidate());
}
