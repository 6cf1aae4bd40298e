/** Computes the position at which a group starts, or to which a seek moves it. */
import type { ReadView } from "../../../store/base-tree.ts";
import type { EventBlock } from "../topics/block.ts";
import type { FiredSpan } from "../topics/due-span.ts";
import { firstFiredSequence, readFiredLog } from "../topics/fired-log.ts";
import { firstSequenceFiredSince } from "../topics/fired-search.ts";
import { findBlock } from "../topics/lookup.ts";
import type { Partition } from "../topics/partition.ts";
import type { StoredGroupPosition } from "../topics/position.ts";
import type { Topic } from "../topics/topic.ts";
import { QUEUED_EVENTS_MAX } from "./group-partition.ts";
import type { PartitionResumePosition } from "./resume-id.ts";

/** The firing times of a topic that has moved between shards come from several clocks. */
const CLOCK_SKEW_MS = 10_000;
/** A seek reads about this much to count cancelled events. Each partition gets an equal share. */
const COUNTED_BYTES_MAX = 8 * 1024 * 1024;
/** Finding a block costs about as much as reading this many bytes. */
const BLOCK_LOOKUP_BYTES = 8 * 1024;

/** The start or new position of a group; see engine/events/events-api.ts. */
export type SeekTarget =
  | "earliest"
  | "latest"
  | { readonly offset: number }
  | { readonly time: number }
  /**
   * Resumes after the last sent event of each partition. Unlisted partitions start at the
   * beginning.
   */
  | { readonly resume: ReadonlyMap<number, PartitionResumePosition> };

export function startPosition(
  view: ReadView,
  { partition, topic }: { readonly partition: Partition; readonly topic: Topic },
  target: SeekTarget,
): StoredGroupPosition {
  const end = partition.nextSequence;
  const bytesMax = COUNTED_BYTES_MAX / topic.partitions.length;
  const start = { sequence: 0, offset: 0, offsetMin: 0, dueMin: 0, gaps: [] };
  // gRPC has no other way to express "earliest" than offset 0.
  if (target === "earliest" || (target !== "latest" && "offset" in target && target.offset === 0))
    return { ...start, cancelled: partition.cancelledInFiredLog };
  if (target === "latest") return { ...start, ...positionAt(view, partition, end) };
  if ("resume" in target) {
    const { sequence = 0, offsetMin = 0 } = target.resume.get(partition.number) ?? {};
    // Resume no later than the end of the log of due events (the fired log). The client's position
    // can lie beyond it, because some fsync modes let a crash lose events that were already sent.
    const location = positionAt(view, partition, Math.min(sequence, end));
    return { ...start, ...location, offsetMin: Math.min(offsetMin, partition.nextOffset) };
  }
  // One offset applies to all partitions. A partition that has not reached it starts at its end.
  if ("offset" in target) {
    const offset = Math.min(target.offset, partition.nextOffset);
    const skippedIn = (span: FiredSpan): number =>
      Math.min(span.count, Math.max(0, offset - span.offset));
    const sequence =
      offset === partition.nextOffset
        ? end
        : passSkippedEvents(view, partition, {
            from: firstFiredSequence(view, partition),
            skippedIn,
          });
    const cancelled = countCancelledEvents(view, partition, {
      from: sequence,
      skippedIn,
      bytesMax,
    });
    return { ...start, sequence, offset, offsetMin: offset, cancelled };
  }
  const { time } = target;
  const skippedIn = ({ due, count }: FiredSpan): number => (due < time ? count : 0);
  const log = { low: firstFiredSequence(view, partition), high: end };
  // No event fires before it is due, but some that fired later were overdue.
  const from = firstSequenceFiredSince(view, partition, { ...log, time: time - CLOCK_SKEW_MS });
  const sequence = passSkippedEvents(view, partition, { from, skippedIn });
  const cancelled = countCancelledEvents(view, partition, { from: sequence, skippedIn, bytesMax });
  const location = positionAt(view, partition, sequence);
  return { ...start, ...location, dueMin: time, dueMinEnd: partition.nextOffset, cancelled };
}

interface FiredLogScan {
  /** The sequence number at which the scan starts. */
  readonly from: number;
  /** Returns how many events at the start of the span the group skips. */
  readonly skippedIn: (span: FiredSpan) => number;
}

/**
 * Counts the cancelled events that the group will reach. The scan is bounded because it cannot pause,
 * so cancelled events far beyond the position count as backlog until a consumer passes them.
 */
function countCancelledEvents(
  view: ReadView,
  partition: Partition,
  { from, skippedIn, bytesMax }: FiredLogScan & { readonly bytesMax: number },
): number {
  if (partition.cancelledInFiredLog === 0) return 0;
  const range = { from, to: partition.nextSequence, eventsMax: QUEUED_EVENTS_MAX };
  let cancelled = 0;
  let bytesLeft = bytesMax;
  let block: EventBlock | undefined;
  for (const span of readFiredLog(view, partition, range)) {
    for (let offset = span.offset + skippedIn(span); offset < span.offset + span.count; offset++) {
      if (block === undefined || offset < block.firstOffset || offset >= block.endOffset) {
        if (bytesLeft <= 0) return cancelled;
        block = findBlock(view, partition, offset);
        bytesLeft -= BLOCK_LOOKUP_BYTES + (block?.bytes.length ?? 0);
      }
      if (block?.isGone(offset - block.firstOffset) === true) cancelled++;
    }
  }
  return cancelled;
}

/**
 * Returns the sequence number of the first event that the group will not skip, or a lower one if
 * it skips very many. Skipped events after its position count as backlog until a consumer connects.
 */
function passSkippedEvents(
  view: ReadView,
  partition: Partition,
  { from, skippedIn }: FiredLogScan,
): number {
  const range = { from, to: partition.nextSequence, eventsMax: QUEUED_EVENTS_MAX };
  let sequence = from;
  for (const span of readFiredLog(view, partition, range)) {
    const skipped = skippedIn(span);
    sequence += skipped;
    if (skipped < span.count) break;
  }
  return sequence;
}

/** Returns the position, clamped so that it skips no event at offset `end` or later. */
export function clampPosition(end: number, position: StoredGroupPosition): StoredGroupPosition {
  const { offset, offsetMin, dueMinEnd = end } = position;
  return {
    ...position,
    offset: Math.min(offset, end),
    offsetMin: Math.min(offsetMin, end),
    dueMinEnd: Math.min(dueMinEnd, end),
  };
}

/**
 * Returns the group position at `sequence` in the log of due events (the fired log): that number,
 * and the offset that follows the preceding event.
 */
function positionAt(view: ReadView, partition: Partition, sequence: number) {
  const range = { from: sequence - 1, to: sequence, eventsMax: 1 };
  const [last] = readFiredLog(view, partition, range);
  return { sequence, offset: last === undefined ? 0 : last.offset + last.count };
}
