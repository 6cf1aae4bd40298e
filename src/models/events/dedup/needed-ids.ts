/**
 * Finds the old events that must stay in the dedup index: unfinished events, dead letters (which
 * may be redriven), and events that were finished within `dedupTtlMs`. The result may include a few
 * more, such as finished events that fired after an event that is still in progress.
 *
 * The search reads the indexes that lead to these events, not all old blocks. It is a generator
 * that pauses often by yielding undefined.
 */
import type { Key } from "../../../base/key.ts";
import { encodeKeyU16, encodeKeyU48 } from "../../../base/key.ts";
import type { ReadView, Row } from "../../../store/base-tree.ts";
import { EventBlock } from "../topics/block.ts";
import { decodeDueSpan } from "../topics/due-index.ts";
import { firstSequenceFiredSince } from "../topics/fired-search.ts";
import {
  decodeFiredRowSpans,
  firstFiredSequence,
  firedRowKeyForSequence,
} from "../topics/fired-log.ts";
import { findBlock } from "../topics/lookup.ts";
import { OffsetSet } from "../topics/offset-set.ts";
import type { Partition } from "../topics/partition.ts";
import {
  firstOffsetFromBlockKey,
  failedEventRowsPrefix,
  eventFinishTimesPrefix,
  GROUP_KEY_PREFIX_BYTES,
  prefixUpperBound,
  eventOffsetFromKeySuffix,
} from "../topics/rows.ts";
import { endOffsetOfBlocksOlderThan } from "./find-event.ts";
import { readConsumedDueTime, dedupGraceMs, FINISH_TIMES_PER_ROW } from "./finish-times.ts";

/**
 * The limits on the rows and bytes that are read before the search lets the event loop run (about 1
 * ms of work).
 */
const ROWS_PER_STEP = 512;
const BYTES_PER_STEP = 256 * 1024;
/**
 * The number of events yielded before the search lets the event loop run. The caller looks each up
 * in the dedup index.
 */
const EVENTS_PER_STEP = 512;

export interface IdToRetain {
  readonly offset: number;
  /** The encoded event, or only its id field if retention has removed the rest. */
  readonly event: Buffer;
}

interface Offsets {
  readonly offset: number;
  readonly count: number;
}

/**
 * Yields the partition's events that were created before `before` and must stay in the dedup index.
 * `now` is wall-clock time.
 */
export function* idsToRetain(
  view: ReadView,
  partition: Partition,
  { before, now }: { readonly before: number; readonly now: number },
): Generator<IdToRetain | undefined, void> {
  const end = endOffsetOfBlocksOlderThan(view, partition, before);
  if (end === 0) return;
  let offsets = new OffsetSet();
  for (const found of neededOffsets(view, partition, { end, now })) {
    if (found === undefined) yield undefined;
    else offsets.add(found.offset, Math.min(found.count, end - found.offset));
    if (!offsets.isFull) continue;
    yield* idsAt(view, partition, offsets);
    offsets = new OffsetSet();
  }
  yield* idsAt(view, partition, offsets);
}

/** Yields the rows of the partition's retries, parked events and dead letters, for all groups. */
export function* scanFailedEventRows(
  view: ReadView,
  partition: Partition,
): Generator<Row | undefined> {
  for (const kind of ["retries", "parked", "dead"] as const) {
    const all = failedEventRowsPrefix(kind, partition.topic.id);
    for (let start = all; ;) {
      const [first] = view.range(start, prefixUpperBound(all), { limit: 1 });
      if (first === undefined) break;
      const group = first[0].slice(0, GROUP_KEY_PREFIX_BYTES);
      const own = group + encodeKeyU16(partition.number);
      yield* inSteps(view, own, prefixUpperBound(own));
      start = prefixUpperBound(group);
    }
  }
}

function* neededOffsets(
  view: ReadView,
  partition: Partition,
  { end, now }: { readonly end: number; readonly now: number },
): Generator<Offsets | undefined> {
  for (const row of inSteps(view, partition.duesPrefix, partition.duesEnd)) {
    yield row && decodeDueSpan(row);
  }
  for (const row of scanFailedEventRows(view, partition)) {
    yield row && { offset: eventOffsetFromKeySuffix(row[0]), count: 1 };
  }
  const times = eventFinishTimesPrefix(partition.topic.id, partition.number);
  for (const row of inSteps(view, times, times + encodeKeyU48(end))) {
    yield row && { offset: eventOffsetFromKeySuffix(row[0]), count: FINISH_TIMES_PER_ROW };
  }
  // The earliest due time for which an event's id is still deduplicated even if the event was
  // finished immediately.
  const dueSince = now - partition.topic.settings.dedupTtlMs - dedupGraceMs(partition) + 1;
  const log = { low: firstFiredSequence(view, partition), high: partition.nextSequence };
  const recent = firstSequenceFiredSince(view, partition, { ...log, time: dueSince });
  const from = Math.min(recent, firstUnfinished(view, partition, log));
  for (const row of inSteps(
    view,
    firedRowKeyForSequence(view, partition, from),
    partition.firedEnd,
  )) {
    if (row === undefined) yield undefined;
    else yield* decodeFiredRowSpans(row);
  }
  // Also scan the event blocks if retention may have removed recently due events from the log of
  // due events (the fired log). In that case few old blocks remain to be read.
  if (recent === log.low && log.low > 0) yield* dueInBlocks(view, partition, { dueSince, end });
}

/**
 * Returns the sequence number in the log of due events (the fired log) before which consumers have
 * finished all events, or moved them to retry, parked or dead letter rows.
 */
function firstUnfinished(
  view: ReadView,
  partition: Partition,
  log: { readonly low: number; readonly high: number },
): number {
  const groups = [...partition.positions].filter(({ ephemeral }) => !ephemeral);
  if (groups.length > 0) return Math.min(...groups.map((group) => group.settledSequence));
  return firstSequenceFiredSince(view, partition, {
    ...log,
    time: readConsumedDueTime(view, partition) + 1,
  });
}

function* dueInBlocks(
  view: ReadView,
  partition: Partition,
  { dueSince, end }: { readonly dueSince: number; readonly end: number },
): Generator<Offsets | undefined> {
  const { blocksPrefix } = partition;
  for (const row of inSteps(view, blocksPrefix, blocksPrefix + encodeKeyU48(end))) {
    if (row === undefined) {
      yield undefined;
      continue;
    }
    const block = new EventBlock(row[1], firstOffsetFromBlockKey(row[0]));
    for (let k = 0; k < block.count; k++) {
      if (!block.isRemoved(k) || block.due(k) < dueSince) continue;
      yield { offset: block.firstOffset + k, count: 1 };
    }
  }
}

/** Yields the events at the given offsets, reading each block once. */
function* idsAt(
  view: ReadView,
  partition: Partition,
  offsets: OffsetSet,
): Generator<IdToRetain | undefined> {
  let block: EventBlock | undefined;
  let examined = 0;
  for (let offset = offsets.next(0); offset >= 0; offset = offsets.next(offset + 1)) {
    if (++examined % EVENTS_PER_STEP === 0) yield undefined;
    if (block === undefined || offset >= block.endOffset) {
      block = findBlock(view, partition, offset);
    }
    if (block === undefined || block.length(offset - block.firstOffset) === 0) continue;
    yield { offset, event: block.event(offset - block.firstOffset) };
  }
}

/**
 * Yields the rows of a key range, and undefined where the caller may let the event loop run. Rows
 * are read in batches, so that no store iterator is open while the generator is suspended.
 */
function* inSteps(view: ReadView, from: Key, end: Key): Generator<Row | undefined> {
  for (let start = from; ;) {
    const rows: Row[] = [];
    let bytes = 0;
    for (const row of view.range(start, end, { limit: ROWS_PER_STEP })) {
      rows.push(row);
      bytes += row[1].length;
      if (bytes >= BYTES_PER_STEP) break;
    }
    yield* rows;
    if (rows.length < ROWS_PER_STEP && bytes < BYTES_PER_STEP) return;
    start = `${(rows.at(-1) as Row)[0]}\x00`;
    yield undefined;
  }
}
