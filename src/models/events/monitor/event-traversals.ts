/**
 * Defines the *traversals*: the ways to iterate over the events of a topic. Each traversal can
 * resume from a position that fits into a page token.
 *
 *   pending    the due index, in due-time order
 *   fired      the fired log, in firing order
 *   unsettled  the fired log, starting at the position of the slowest group
 *   blocks     the stored blocks, newest first; ten times as fast if due times are mixed
 *   retries, parked, dead   the rows that hold their own copy of an event
 */
import type { Key } from "../../../base/key.ts";
import { encodeKeyU48, KEY_U48_MAX, readKeyU16, readKeyU48 } from "../../../base/key.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { TombstoneLimitedScan } from "../../../store/tombstone-limited-scan.ts";
import { decodeFailedEvent } from "../groups/retry.ts";
import { firstSequenceNeededByGroups } from "../retention/retention.ts";
import { EventBlock } from "../topics/block.ts";
import type { FiredSpan } from "../topics/due-span.ts";
import { firedRowTime, firedRowKeyForSequence } from "../topics/fired-log.ts";
import { findBlock } from "../topics/lookup.ts";
import type { Partition } from "../topics/partition.ts";
import {
  firstOffsetFromBlockKey,
  failedEventRowsPrefix,
  prefixUpperBound,
} from "../topics/rows.ts";
import type { Topic } from "../topics/topic.ts";
import { firedEventRanges, pendingEventRanges, firedSequenceAtTime } from "./time-traversals.ts";
import type { TimedEventRange, TimeTraversalPosition } from "./time-traversals.ts";

/**
 * The longest assumed delay between an event's due time and its release to consumers (its firing),
 * while the database runs.
 */
const FIRING_MS_MAX = 60_000;

export type EventTraversalKind =
  | "pending"
  | "fired"
  | "unsettled"
  | "blocks"
  | "retries"
  | "parked"
  | "dead";

/**
 * The position at which a traversal resumes. For retry, parked and dead letter rows, it is the part
 * of the row key after the topic id.
 */
export type TraversalPosition = TimeTraversalPosition | string;

export interface EventTraversalOptions {
  readonly topic: Topic;
  /** The range of due times to visit. */
  readonly from: number;
  readonly to: number;
  readonly reverse: boolean;
  /** The position to resume after, or undefined to start at the beginning. */
  readonly after: TraversalPosition | undefined;
}

/** An event that a traversal visits. bytes[start … end) is its encoded message. */
export interface VisitedEvent {
  readonly partition: Partition;
  readonly offset: number;
  readonly due: number;
  readonly createdAt: number;
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
  /** The event's block. An event from a retry, parked or dead letter row has `key` instead. */
  readonly block?: EventBlock;
  readonly fired?: FiredSpan | undefined;
  readonly key?: Key;
}

/**
 * One step of a traversal. `event` is undefined if the event was removed or is outside the time
 * range.
 */
export interface EventTraversalStep {
  readonly place: TraversalPosition;
  readonly event: VisitedEvent | undefined;
  /** The number of bytes read from the store for this step. */
  readonly readBytes: number;
}

/**
 * Iterates over a topic's events with the given kind of traversal. The steps must be consumed
 * within one tick of the event loop.
 */
export function traverseEvents(
  view: ReadView,
  name: EventTraversalKind,
  how: EventTraversalOptions,
): Iterable<EventTraversalStep> {
  const {
    topic: { partitions },
    from,
    to,
    reverse,
  } = how;
  const given = typeof how.after === "string" ? undefined : how.after;
  if (name === "blocks") return blockSteps(view, how, given);
  if (name === "pending") {
    const after = given ?? [Math.min(reverse ? to : from, KEY_U48_MAX), -1, 0];
    return runSteps(view, pendingEventRanges(view, { partitions, after, reverse }), {
      ...how,
      end: to,
    });
  }
  if (name !== "fired" && name !== "unsettled") return rowSteps(view, name, how);
  const end = firingEnd(view, how);
  const after = given ?? [reverse ? end : from, -1, 0];
  const firstOf = name === "fired" ? () => 0 : firstSequenceNeededByGroups;
  return runSteps(view, firedEventRanges(view, { partitions, after, reverse }, firstOf), {
    ...how,
    end,
  });
}

/**
 * Returns a time by which all events due before `to` had been released to consumers (fired),
 * allowing for server downtime.
 */
function firingEnd(view: ReadView, { topic, to }: EventTraversalOptions): number {
  if (to > KEY_U48_MAX) return to;
  let latest = to;
  for (const partition of topic.partitions) {
    const key = firedRowKeyForSequence(view, partition, firedSequenceAtTime(view, partition, to));
    const [row] = view.range(key, partition.firedEnd, { limit: 1 });
    if (row !== undefined) latest = Math.max(latest, firedRowTime(row));
  }
  return latest + FIRING_MS_MAX;
}

function* runSteps(
  view: ReadView,
  runs: Iterable<TimedEventRange>,
  { from, to, end, reverse }: EventTraversalOptions & { readonly end: number },
): Generator<EventTraversalStep> {
  /** Cache the last block that was read in each partition. */
  const blocks = new Map<Partition, EventBlock | undefined>();
  for (const { partition, time, order, offset: first, count, due, fired } of runs) {
    if (reverse ? time < from : time >= end) return;
    if (count === 0) {
      // Many deleted rows count as so much work that they end the slice.
      yield { place: [time, partition.number, order], event: undefined, readBytes: Infinity };
      continue;
    }
    const isWanted = due >= from && due < to;
    for (let step = isWanted ? 0 : count - 1; step < count; step++) {
      const skipped = reverse ? count - 1 - step : step;
      const offset = first + skipped;
      let block = isWanted ? blocks.get(partition) : undefined;
      let readBytes = 0;
      if (
        isWanted &&
        (block === undefined || offset < block.firstOffset || offset >= block.endOffset)
      ) {
        blocks.set(partition, (block = findBlock(view, partition, offset)));
        readBytes = block?.bytes.length ?? 0;
      }
      const event = block && readVisitedEvent(block, { partition, offset, fired });
      yield { place: [time, partition.number, order + skipped], event, readBytes };
    }
  }
}

/**
 * Yields the events of each partition's blocks, newest first. This order does not use time, so the
 * time field of each step's position is 0.
 */
function* blockSteps(
  view: ReadView,
  how: EventTraversalOptions,
  after: TimeTraversalPosition | undefined,
): Generator<EventTraversalStep> {
  const [, number, seen] = after ?? [0, 0, KEY_U48_MAX];
  for (const partition of how.topic.partitions) {
    if (partition.number < number) continue;
    const before = partition.number === number ? Math.max(0, seen) : KEY_U48_MAX;
    const end = partition.blocksPrefix + encodeKeyU48(before);
    for (const [key, row] of view.range(partition.blocksPrefix, end, { reverse: true })) {
      const block = new EventBlock(row, firstOffsetFromBlockKey(key));
      // Collect the block's events before yielding them in reverse, because a block is read
      // efficiently only from the front.
      const events = Array.from(
        { length: Math.min(block.count, before - block.firstOffset) },
        (_, k) => {
          return readVisitedEvent(block, {
            partition,
            offset: block.firstOffset + k,
            fired: undefined,
          });
        },
      );
      for (let k = events.length - 1; k >= 0; k--) {
        const traversalPosition = [0, partition.number, block.firstOffset + k] as const;
        const readBytes = k === events.length - 1 ? row.length : 0;
        yield { place: traversalPosition, event: within(how, events[k]), readBytes };
      }
    }
  }
}

function* rowSteps(
  view: ReadView,
  kind: "retries" | "parked" | "dead",
  how: EventTraversalOptions,
): Generator<EventTraversalStep> {
  const { topic, after } = how;
  const prefix = failedEventRowsPrefix(kind, topic.id);
  const start = typeof after === "string" ? `${prefix}${after}\0` : prefix;
  const scan = new TombstoneLimitedScan(start, prefixUpperBound(prefix));
  for (const [key, value] of scan.rows(view)) {
    const { due, createdAt, event } = decodeFailedEvent(value);
    // In retry, parked and dead letter keys alike, the partition follows the group id, and the
    // offset comes last.
    const partition = topic.partitionAt(readKeyU16(key, prefix.length + 4));
    const offset = readKeyU48(key, key.length - 6);
    const bytes = Buffer.from(event.buffer, event.byteOffset, event.length);
    const met = partition && {
      partition,
      offset,
      due,
      createdAt,
      bytes,
      start: 0,
      end: bytes.length,
      key,
    };
    yield { place: key.slice(prefix.length), event: within(how, met), readBytes: value.length };
  }
  // Many deleted rows count as so much work that they end the slice.
  if (scan.next !== undefined)
    yield { place: scan.next.slice(prefix.length), event: undefined, readBytes: Infinity };
}

function within(
  { from, to }: EventTraversalOptions,
  event: VisitedEvent | undefined,
): VisitedEvent | undefined {
  return event !== undefined && event.due >= from && event.due < to ? event : undefined;
}

/** Returns the block's event at `offset`, or undefined if it was removed. */
export function readVisitedEvent(
  block: EventBlock,
  { partition, offset, fired }: Pick<VisitedEvent, "partition" | "offset" | "fired">,
): VisitedEvent | undefined {
  const position = offset - block.firstOffset;
  if (block.isGone(position)) return undefined;
  const { bytes, createdAt } = block;
  const start = block.start(position);
  const end = start + block.length(position);
  return {
    partition,
    offset,
    due: block.due(position),
    createdAt,
    bytes,
    start,
    end,
    block,
    fired,
  };
}
