/**
 * The keys of the stored messages of outbox.ts. Senders deliver them in key order:
 *
 *   queue     number u48
 *   backlog   0xff, rank u8, namespace u48, topic, id, number u48
 *
 * The backlog has the messages of large cancels, so that other runs do not wait for them.
 *
 * Invariant: the messages to one run or job keep their order. The queue goes first, and a message
 * joins the backlog if its target has one there. The keys show that, also after a restart.
 */
import { encodeKeyText, encodeKeyU48, encodeKeyU8 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { eventOffsetFromKeySuffix, outboxPrefix, prefixUpperBound } from "../topics/rows.ts";
import type { RunMessage } from "./run-message.ts";

const backlogPrefix = outboxPrefix + encodeKeyU8(0xff);
const outboxEnd = prefixUpperBound(outboxPrefix);

export function queueKey(number: number): Key {
  return outboxPrefix + encodeKeyU48(number);
}

/** Returns the start of the backlog's keys for the target of the message. */
export function backlogPrefixOf({ namespaceId, topic, id, action }: RunMessage): Key {
  // The next run of a key should not overlap with the children of the cancelled one.
  const rank = encodeKeyU8(action.kind === "freeSlot" ? 1 : 0);
  return (
    backlogPrefix + rank + encodeKeyU48(namespaceId) + encodeKeyText(topic) + encodeKeyText(id)
  );
}

export function isBacklogKey(key: Key): boolean {
  return key.startsWith(backlogPrefix);
}

export function lastOutboxKey(view: ReadView): Key | undefined {
  return lastKey(view, outboxPrefix, outboxEnd);
}

/** Returns 0 if the queue is empty. */
export function lastQueueNumber(view: ReadView): number {
  return numberOf(lastKey(view, outboxPrefix, backlogPrefix));
}

/** Returns 0 if the backlog has nothing for the target of the message. */
export function lastBacklogNumber(view: ReadView, message: RunMessage): number {
  const prefix = backlogPrefixOf(message);
  return numberOf(lastKey(view, prefix, prefixUpperBound(prefix)));
}

/** Returns a function that checks whether any of the current messages may be left. */
export function watchCurrentMessages(tip: ReadView, skipsBacklog = false): () => boolean {
  const queued = lastKey(tip, outboxPrefix, backlogPrefix);
  const backlogged = skipsBacklog ? undefined : lastKey(tip, backlogPrefix, outboxEnd);
  return () => hasMessagesUpTo(tip, backlogged) || hasMessagesUpTo(tip, queued);
}

/** A draft can add messages before one that is being delivered, so `last` may not go last. */
export function hasMessagesUpTo(view: ReadView, last: Key | undefined): boolean {
  if (last === undefined) return false;
  const start = isBacklogKey(last) ? backlogPrefix : outboxPrefix;
  return view.get(last) !== undefined || [...view.range(start, last, { limit: 1 })].length > 0;
}

function lastKey(view: ReadView, start: Key, end: Key | undefined): Key | undefined {
  const [row] = view.range(start, end, { reverse: true, limit: 1 });
  return row?.[0];
}

function numberOf(key: Key | undefined): number {
  return key === undefined ? 0 : eventOffsetFromKeySuffix(key);
}
