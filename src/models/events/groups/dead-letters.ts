/**
 * Dead letters: listing them, delivering them again, forgetting them.
 *
 * Letters are read in parts of a bounded size, so that a million of them neither block the event
 * loop nor make a record too large. To read all of them, continue after the last key of each part.
 */
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { Place } from "../dedup/find-event.ts";
import type { Group } from "./group.ts";
import type { FailedEvent } from "./retry.ts";
import { decodeFailed, encodeFailed } from "./retry.ts";
import { deadLetterKey, deadLettersPrefix, prefixEnd, readDeadLetterKey } from "../topics/rows.ts";
import { idOf } from "../messages/stored-event.ts";
import { isUnanswered } from "./unanswered.ts";
import type { Notes } from "../topics/note.ts";
import type { Topic } from "../topics/topic.ts";
import { deleteDeadLetter } from "./dead-index.ts";
import type { DeadLetterAt } from "./dead-index.ts";

/** Most letters of a part that an operation changes, and rows it looks at to find them. */
const OPERATION_LETTERS = 1000;
const OPERATION_ROWS = 10_000;
/** A part takes no further letter once it has so many bytes. */
const PART_BYTES = 4 * 1024 * 1024;

export interface StoredDeadLetter {
  readonly key: Key;
  readonly groupId: number;
  readonly partition: number;
  readonly offset: number;
  readonly failed: FailedEvent;
}

/** Which dead letters; ids undefined: all. */
export interface DeadLetterFilter {
  readonly topic: Topic;
  readonly groupId: number | undefined;
  readonly ids: ReadonlySet<string> | undefined;
}

export interface DeadLetterPart {
  readonly letters: readonly StoredDeadLetter[];
  /** Where to continue; undefined at the end. */
  readonly next: Key | undefined;
}

/** Dead letters after the key `after`, in order of group, partition and offset. */
export function readDeadLetters(
  view: ReadView,
  filter: DeadLetterFilter,
  page: { readonly after: Key | undefined; readonly limit: number },
): DeadLetterPart {
  const prefix = deadLettersPrefix(filter.topic.id, filter.groupId);
  const behind = `${page.after ?? ""}\x00`;
  const letters: StoredDeadLetter[] = [];
  let rows = 0;
  let bytes = 0;
  let last: Key | undefined;
  for (const [key, value] of view.range(behind > prefix ? behind : prefix, prefixEnd(prefix))) {
    if (letters.length >= page.limit || bytes >= PART_BYTES || rows >= OPERATION_ROWS) {
      return { letters, next: last };
    }
    rows++;
    last = key;
    if (!isHeld(filter.topic, key)) continue;
    const failed = decodeFailed(value);
    if (filter.ids !== undefined && !filter.ids.has(idOf(failed.event))) continue;
    letters.push({ key, ...readDeadLetterKey(key), failed });
    bytes += value.length;
  }
  return { letters, next: undefined };
}

/** Counts the dead letters of a group. */
export function countDeadLetters(view: ReadView, topic: Topic, groupId: number): number {
  const prefix = deadLettersPrefix(topic.id, groupId);
  let count = 0;
  for (const [key] of view.range(prefix, prefixEnd(prefix))) if (isHeld(topic, key)) count++;
  return count;
}

/** Those of a partition that is being copied to this shard do not count yet. */
function isHeld(topic: Topic, key: Key): boolean {
  return !topic.isDivided || topic.partitionAt(readDeadLetterKey(key).partition) !== undefined;
}

export interface LetterHooks {
  readonly history: Notes;
  readonly results: { purged(tx: Transaction, group: Group, place: Place): void };
}

/** One operation on dead letters. */
export interface DeadLetterWork extends LetterHooks {
  readonly filter: DeadLetterFilter;
  readonly after: Key | undefined;
  /** The topic's groups. */
  readonly groups: readonly Group[];
}

/** What becomes of a dead letter: a retry that is due at `at`, from attempt 1, or nothing. */
export type LetterChange =
  | { readonly kind: "redriven"; readonly at: number }
  | { readonly kind: "purged" };

/** Changes a part of the letters. */
export function changeDeadLetters(
  tx: Transaction,
  { filter, after, groups, ...hooks }: DeadLetterWork,
  change: LetterChange,
): DeadLetterPart {
  const part = readDeadLetters(tx, filter, { after, limit: OPERATION_LETTERS });
  const byId = new Map(groups.map((group) => [group.id, group]));
  for (const letter of part.letters) {
    const group = byId.get(letter.groupId);
    if (group === undefined) tx.delete(letter.key);
    else changeDeadLetter(tx, { group, letter, ...hooks }, change);
  }
  return part;
}

export function changeDeadLetter(
  tx: Transaction,
  { group, letter, history, results }: LetterHooks & { group: Group; letter: DeadLetterAt },
  change: LetterChange,
): void {
  const { partition, offset, failed } = letter;
  deleteDeadLetter(tx, group, letter);
  const note = { kind: change.kind, group: group.name };
  history.note(tx, { topic: group.topic, event: failed.event, note });
  const at = group.partitions.get(partition);
  if (at === undefined) return;
  if (change.kind === "purged") {
    return results.purged(tx, group, { partition: at.partition, offset });
  }
  const key = at.retries.keyAt(change.at, offset);
  tx.put(key, encodeFailed({ ...failed, failures: 0, error: "", stack: undefined, deadAt: 0 }));
  tx.onApplied(() => {
    at.retries.added(key);
    at.wake();
  });
}

/**
 * The work on a dead letter was done after all, too late for its last attempt. False when there is
 * none at this place, or when its consumer rejected it.
 */
export function acknowledgeDeadLetter(
  tx: Transaction,
  group: Group,
  place: { readonly partition: number; readonly offset: number },
): boolean {
  const key = deadLetterKey(group.topic.id, group.id, place);
  const row = tx.get(key);
  const failed = row && decodeFailed(row);
  if (failed === undefined || !isUnanswered(failed.error)) return false;
  deleteDeadLetter(tx, group, { partition: place.partition, offset: place.offset, failed });
  return true;
}
