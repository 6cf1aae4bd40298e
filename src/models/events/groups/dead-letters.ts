/**
 * Lists, redrives and purges dead letters.
 *
 * Dead letters are read in batches of bounded size, so that a million of them neither block the
 * event loop nor make a log record too large. To read all of them, continue after the last key of
 * each batch.
 */
import type { Key } from "../../../base/key.ts";
import { finishSteps, StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { TombstoneLimitedScan } from "../../../store/tombstone-limited-scan.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import type { Group } from "./group.ts";
import type { FailedEvent } from "./retry.ts";
import { decodeFailedEvent, encodeFailedEvent } from "./retry.ts";
import {
  deadLetterKey,
  deadLettersPrefix,
  prefixUpperBound,
  readDeadLetterKey,
} from "../topics/rows.ts";
import { eventIdOf } from "../messages/stored-event.ts";
import { isNoResponseError } from "./unanswered.ts";
import type { HistoryRecorder } from "../topics/history-entry.ts";
import type { Topic } from "../topics/topic.ts";
import { deleteDeadLetter } from "./dead-index.ts";
import type { LocatedDeadLetter } from "./dead-index.ts";
import { RequeuedLetterFinder } from "./requeued-dead-letters.ts";
import { markRedrivenRunEvent } from "../run-data/redriven-event.ts";

/** The limits on the dead letters that one operation changes, and on the rows that it examines. */
const OPERATION_LETTERS = 1000;
const OPERATION_ROWS = 10_000;
/** A selection that needs several operations anyway uses smaller ones, which delay jobs less. */
const PART_LETTERS = 200;
/** An operation that has found nothing to change ends after this many rows, deleted or not. */
const SEARCH_ROWS = 1024;
const GROUPS_PER_STEP = 32;
/** A batch accepts no more dead letters once it has this many bytes. */
const PART_BYTES = 4 * 1024 * 1024;

export interface StoredDeadLetter {
  readonly key: Key;
  readonly groupId: number;
  readonly partition: number;
  readonly offset: number;
  readonly failed: FailedEvent;
}

/** Selects dead letters of a topic. An undefined `groupId` or `ids` matches everything. */
export interface DeadLetterFilter {
  readonly topic: Topic;
  readonly groupId: number | undefined;
  readonly ids: ReadonlySet<string> | undefined;
}

export interface DeadLetterBatch {
  readonly letters: readonly StoredDeadLetter[];
  /** The key to continue after, or undefined if this is the last batch. */
  readonly next: Key | undefined;
}

export interface DeadLetterRange {
  readonly after: Key | undefined;
  readonly limit: number;
  /** The groups to read, in this order. `after` then applies only to its own group. */
  readonly groupIds?: readonly number[];
}

/** Yields undefined after many deleted rows or groups, so that the caller can pause. */
function* rowsInRange(
  view: ReadView,
  { topic, groupId }: DeadLetterFilter,
  { after = "", groupIds }: DeadLetterRange,
) {
  let groups = 0;
  for (const id of groupIds ?? [groupId]) {
    if (++groups % GROUPS_PER_STEP === 0) yield undefined;
    const prefix = deadLettersPrefix(topic.id, id);
    const isResumed = groupIds === undefined ? after >= prefix : after.startsWith(prefix);
    const scan = new TombstoneLimitedScan(
      isResumed ? `${after}\x00` : prefix,
      prefixUpperBound(prefix),
    );
    yield* scan.rows(view);
    while (scan.next !== undefined) {
      yield undefined;
      yield* scan.rows(view);
    }
  }
}

/** Reads a batch of dead letters after the key `after`, ordered by group, partition and offset. */
export function readDeadLetters(
  view: ReadView,
  filter: DeadLetterFilter,
  page: DeadLetterRange,
): DeadLetterBatch {
  return finishSteps(readDeadLettersInSteps(view, filter, page));
}

export function* readDeadLettersInSteps(
  view: ReadView,
  filter: DeadLetterFilter,
  page: DeadLetterRange,
): Steps<DeadLetterBatch> {
  const isHeld = heldLetterTest(filter.topic);
  const meter = new StepMeter();
  const letters: StoredDeadLetter[] = [];
  let rows = 0;
  let bytes = 0;
  let last: Key | undefined;
  for (const row of rowsInRange(view, filter, page)) {
    if (row === undefined || meter.add(0)) yield;
    if (row === undefined) continue;
    const [key, value] = row;
    if (letters.length >= page.limit || bytes >= PART_BYTES || rows >= OPERATION_ROWS) {
      return { letters, next: last };
    }
    rows++;
    last = key;
    if (!isHeld(key)) continue;
    const failed = decodeFailedEvent(value);
    if (filter.ids !== undefined && !filter.ids.has(eventIdOf(failed.event))) continue;
    letters.push({ key, ...readDeadLetterKey(key), failed });
    bytes += value.length;
  }
  return { letters, next: undefined };
}

export function countDeadLetters(view: ReadView, topic: Topic, groupId: number): number {
  const prefix = deadLettersPrefix(topic.id, groupId);
  const isHeld = heldLetterTest(topic);
  let count = 0;
  for (const [key] of view.range(prefix, prefixUpperBound(prefix))) if (isHeld(key)) count++;
  return count;
}

/**
 * Returns a test of whether this shard owns a dead letter's partition at this moment. It also has
 * rows of partitions that are still being copied here, which it does not own yet.
 */
function heldLetterTest(topic: Topic): (key: Key) => boolean {
  if (!topic.isDivided) return () => true;
  const held = new Set(topic.partitions.map(({ number }) => number));
  return (key) => held.has(readDeadLetterKey(key).partition);
}

export interface DeadLetterHooks {
  readonly history: HistoryRecorder;
  readonly results: { purged(tx: Transaction, group: Group, location: EventLocation): void };
}

/** The parameters of one operation that changes a batch of dead letters. */
export interface DeadLetterChangeRequest extends DeadLetterHooks {
  readonly filter: DeadLetterFilter;
  readonly after: Key | undefined;
  /** Whether an earlier operation has changed some of the selected dead letters. */
  readonly isContinued?: boolean;
  /** The topic's groups. */
  readonly groups: readonly Group[];
  /** See DebouncedRedrives.admit(). It is called before any dead letter is changed. */
  readonly admit?: (
    group: Group,
    letter: LocatedDeadLetter,
  ) => readonly LocatedDeadLetter[] | undefined;
}

/**
 * A change of a dead letter: a redrive, which is due at `at` and starts at attempt 1, or a purge.
 */
export type DeadLetterChange =
  | { readonly kind: "redriven"; readonly at: number }
  | { readonly kind: "purged" };

/** Redrives or purges one batch of dead letters, and returns those that it has changed. */
export function redriveOrPurgeDeadLetters(
  tx: Transaction,
  { filter, after, isContinued = false, groups, admit, ...hooks }: DeadLetterChangeRequest,
  change: DeadLetterChange,
): DeadLetterBatch {
  const next = skipUnselectedRows(tx, filter, after);
  if (next !== undefined) return { letters: [], next };
  const part = readPart(tx, filter, { after, isContinued });
  const byId = new Map(groups.map((group) => [group.id, group]));
  const requeued = new RequeuedLetterFinder();
  const admitted = part.letters.flatMap((letter) => {
    const group = byId.get(letter.groupId);
    const replaced = group === undefined || admit === undefined ? [] : admit(group, letter);
    return replaced === undefined ? [] : [{ group, letter, replaced }];
  });
  for (const { group, letter, replaced } of admitted) {
    if (group === undefined) tx.delete(letter.key);
    else redriveOrPurgeDeadLetter(tx, { group, letter, replaced, requeued, ...hooks }, change);
  }
  const letters = admitted.map(({ letter }) => letter);
  return { letters, next: part.next };
}

function readPart(
  view: ReadView,
  filter: DeadLetterFilter,
  { after, isContinued }: { readonly after: Key | undefined; readonly isContinued: boolean },
): DeadLetterBatch {
  const limit = isContinued ? PART_LETTERS : OPERATION_LETTERS;
  const batch = readDeadLetters(view, filter, { after, limit });
  const { length } = batch.letters;
  const mayBeAll =
    batch.next === undefined || length < OPERATION_LETTERS || length === filter.ids?.size;
  if (mayBeAll) return batch;
  const letters = batch.letters.slice(0, PART_LETTERS);
  return { letters, next: letters.at(-1)?.key };
}

/** Returns the last of the next SEARCH_ROWS rows, if there are so many and none is selected. */
function skipUnselectedRows(
  view: ReadView,
  { topic, groupId, ids }: DeadLetterFilter,
  after: Key = "",
): Key | undefined {
  const prefix = deadLettersPrefix(topic.id, groupId);
  const start = after >= prefix ? `${after}\x00` : prefix;
  let rows = 0;
  let last: Key | undefined;
  const isLast = (key: Key): boolean => {
    if (++rows >= SEARCH_ROWS) last = key;
    return last !== undefined;
  };
  const options = { stopsAtTombstone: isLast };
  for (const [key, value] of view.range(start, prefixUpperBound(prefix), options)) {
    if (ids === undefined || ids.has(eventIdOf(decodeFailedEvent(value).event))) return undefined;
    if (isLast(key)) break;
  }
  return last;
}

interface ChangedDeadLetter extends DeadLetterHooks {
  readonly group: Group;
  readonly letter: LocatedDeadLetter;
  /** The older dead letters of a debounced job, which are purged. */
  readonly replaced?: readonly LocatedDeadLetter[];
  readonly requeued?: RequeuedLetterFinder;
}

export function redriveOrPurgeDeadLetter(
  tx: Transaction,
  {
    group,
    letter,
    history,
    results,
    replaced = [],
    requeued = new RequeuedLetterFinder(),
  }: ChangedDeadLetter,
  change: DeadLetterChange,
): void {
  for (const older of replaced)
    redriveOrPurgeDeadLetter(
      tx,
      { group, letter: older, history, results, requeued },
      { kind: "purged" },
    );
  const { partition, offset, failed } = letter;
  deleteDeadLetter(tx, group, letter);
  const note = { kind: change.kind, group: group.name };
  history.note(tx, { topic: group.topic, event: failed.event, note });
  const at = group.partitions.get(partition);
  if (at === undefined) return;
  if (change.kind === "purged") {
    return results.purged(tx, group, { partition: at.partition, offset });
  }
  if (requeued.isRequeued(tx, group, letter)) return;
  const key = at.retries.keyAt(change.at, offset);
  const event = markRedrivenRunEvent(group.topic.name, failed.event);
  tx.put(
    key,
    encodeFailedEvent({ ...failed, event, failures: 0, error: "", stack: undefined, deadAt: 0 }),
  );
  tx.onApplied(() => {
    at.retries.added(key);
    at.wake();
  });
}

/**
 * Deletes a dead letter whose last attempt timed out but was then acknowledged. Returns false if
 * there is no such dead letter, or if its consumer had rejected the event.
 */
export function deleteDeadLetterOnLateAck(
  tx: Transaction,
  group: Group,
  location: { readonly partition: number; readonly offset: number },
): boolean {
  const key = deadLetterKey(group.topic.id, group.id, location);
  const row = tx.get(key);
  const failed = row && decodeFailedEvent(row);
  if (failed === undefined || !isNoResponseError(failed.error)) return false;
  deleteDeadLetter(tx, group, { partition: location.partition, offset: location.offset, failed });
  return true;
}
