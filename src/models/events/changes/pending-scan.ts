/**
 * Scans many pending events in two phases. It first collects their offsets from the due index,
 * which is ordered by due time, and then reads the events in offset order, so that each block is
 * read once.
 *
 * Both phases are generators that pause often. At each pause the caller yields to the event loop
 * or, inside a transaction, continues immediately.
 */
import type { Key } from "../../../base/key.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { INDEFINITE_DUE_TIME } from "../messages/schedule-time.ts";
import { decodeDueSpan, dueSpanKey } from "../topics/due-index.ts";
import { findBlock } from "../topics/lookup.ts";
import { OffsetSet } from "../topics/offset-set.ts";
import type { Partition } from "../topics/partition.ts";
import type { EventMatcher } from "./select.ts";

/**
 * The numbers of index rows and of events that the scan reads before it lets the event loop run
 * (about 1 ms of work).
 */
const ROWS_PER_STEP = 1024;
const EVENTS_PER_STEP = 2048;

/** The offsets of matching events in one partition. */
export interface MatchingOffsets {
  readonly partition: Partition;
  readonly offsets: readonly number[];
}

/**
 * Yields the partition's matching pending events, and undefined where the caller may let the event
 * loop run.
 */
export function scanPendingEvents(
  view: ReadView,
  partition: Partition,
  matches: EventMatcher,
): Generator<MatchingOffsets | undefined, void> {
  return scanFrom(view, partition, { first: partition.duesPrefix, matches });
}

/** Works like scanPendingEvents(), but skips the events that are due before INDEFINITE_DUE_TIME. */
export function scanHeldEvents(
  view: ReadView,
  partition: Partition,
  matches: EventMatcher,
): Generator<MatchingOffsets | undefined, void> {
  return scanFrom(view, partition, {
    first: dueSpanKey(partition, INDEFINITE_DUE_TIME, 0),
    matches,
  });
}

function* scanFrom(
  view: ReadView,
  partition: Partition,
  { first, matches }: { readonly first: Key; readonly matches: EventMatcher },
): Generator<MatchingOffsets | undefined, void> {
  let start: Key | undefined = first;
  while (start !== undefined) {
    const offsets = new OffsetSet();
    start = yield* collect(view, partition, { start, offsets });
    yield* matchEventsAtOffsets(view, partition, { offsets, matches });
  }
}

/**
 * Adds the offsets of pending events to `into.offsets`. If that set fills up, returns the index key
 * to resume at.
 */
function* collect(
  view: ReadView,
  partition: Partition,
  into: { readonly start: Key; readonly offsets: OffsetSet },
): Generator<undefined, Key | undefined> {
  const { offsets } = into;
  let start: Key | undefined = into.start;
  while (start !== undefined) {
    let rows = 0;
    let last: Key | undefined;
    for (const row of view.range(start, partition.duesEnd, { limit: ROWS_PER_STEP })) {
      const { offset, count } = decodeDueSpan(row);
      offsets.add(offset, count);
      rows++;
      last = row[0];
    }
    start = rows < ROWS_PER_STEP ? undefined : `${last}\x00`;
    if (offsets.isFull) return start;
    yield undefined;
  }
  return undefined;
}

/** Reads the events at the given offsets and yields the matches, block by block. */
export function* matchEventsAtOffsets(
  view: ReadView,
  partition: Partition,
  wanted: { readonly offsets: OffsetSet; readonly matches: EventMatcher },
): Generator<MatchingOffsets | undefined, void> {
  const { offsets, matches } = wanted;
  let examined = 0;
  for (let offset = offsets.next(0); offset >= 0;) {
    const block = findBlock(view, partition, offset);
    const end = block?.endOffset ?? offset + 1;
    const found: number[] = [];
    for (; offset >= 0 && offset < end; offset = offsets.next(offset + 1)) {
      examined++;
      if (block === undefined) continue;
      const position = offset - block.firstOffset;
      if (block.isGone(position)) continue;
      const start = block.start(position);
      if (matches(block.bytes, start, start + block.length(position))) found.push(offset);
    }
    if (found.length > 0) yield { partition, offsets: found };
    if (examined < EVENTS_PER_STEP) continue;
    examined = 0;
    yield undefined;
  }
}
