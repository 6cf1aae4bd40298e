/** Computes a group's backlog, as event counts and as an age. It reads a bounded number of rows. */
import type { Steps } from "../../../base/steps.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { TombstoneLimitedScan } from "../../../store/tombstone-limited-scan.ts";
import type { Group } from "../groups/group.ts";
import type { GroupPartition } from "../groups/group-partition.ts";
import type { EventBlock } from "../topics/block.ts";
import { firedRowFirstEvent, readFiredLog } from "../topics/fired-log.ts";
import { findBlock } from "../topics/lookup.ts";
import type { Partition } from "../topics/partition.ts";
import { sampleRetryAndParkedDueTimes } from "./failed-rows.ts";
import { sequenceFromFiredLogKey, timeFromDueIndexKey } from "../topics/rows.ts";

/** The maximum number of cancelled events that the search for the oldest queued event skips. */
const PASSED_EVENTS_MAX = 256;

export interface Backlog {
  /** The number of due events that no consumer holds. */
  readonly waiting: number;
  /** The number of waiting events that are retries. */
  readonly retrying: number;
  /** The number of events that consumers hold, in progress or buffered. */
  readonly out: number;
  readonly dead: number;
  /** The due time of the oldest event that is waiting or held by a consumer. */
  readonly oldestDueAt: number | undefined;
}

/** Sums the backlogs of a group's partitions. */
export function sumPartitionBacklogs(
  group: Group,
  parts: readonly Omit<Backlog, "dead">[],
): Backlog {
  const sum = (name: "waiting" | "retrying" | "out"): number => {
    return parts.reduce((total, part) => total + part[name], 0);
  };
  return {
    waiting: sum("waiting"),
    retrying: sum("retrying"),
    out: sum("out"),
    dead: group.deadLetters,
    oldestDueAt: earliestTime(parts.map(({ oldestDueAt }) => oldestDueAt)),
  };
}

export function partitionBacklog(tip: ReadView, at: GroupPartition): Omit<Backlog, "dead"> {
  const { waiting, lag } = at;
  const oldestDueAt = lag === 0 ? undefined : oldestOf(tip, at);
  return { waiting, retrying: at.retries.waiting, out: lag - waiting, oldestDueAt };
}

/**
 * Reads the due time of the next scheduled event from the store, because the cached
 * `partition.nextDue` may refer to a cancelled event.
 */
export function* readNextDueTime(
  tip: ReadView,
  partitions: readonly Partition[],
): Steps<number | undefined> {
  const times: number[] = [];
  for (const { pending, duesPrefix, duesEnd } of partitions) {
    if (pending === 0) continue;
    const row = yield* new TombstoneLimitedScan(duesPrefix, duesEnd).firstRow(tip);
    if (row !== undefined) times.push(timeFromDueIndexKey(row[0]));
  }
  return earliestTime(times);
}

/**
 * Returns the backlog of a topic without groups, in which all due events wait for a first group.
 */
export function backlogWithoutGroups(tip: ReadView, partitions: readonly Partition[]): Backlog {
  let waiting = 0;
  const oldest = partitions.map((partition) => {
    if (partition.nextSequence === 0) return undefined;
    const [row] = tip.range(partition.firedPrefix, partition.firedEnd, { limit: 1 });
    if (row === undefined) return undefined;
    const sequence = sequenceFromFiredLogKey(row[0]);
    const count = partition.nextSequence - sequence;
    waiting += Math.max(0, count - partition.cancelledInFiredLog);
    if (count <= partition.cancelledInFiredLog) return undefined;
    // The first event is rarely cancelled, and the search costs two more seeks.
    const { due, offset } = firedRowFirstEvent(row);
    const block = findBlock(tip, partition, offset);
    if (block !== undefined && !block.isGone(offset - block.firstOffset)) return due;
    return firstDue(tip, partition, [{ sequence, count }]);
  });
  return { waiting, retrying: 0, out: 0, dead: 0, oldestDueAt: earliestTime(oldest) };
}

export function earliestTime(times: readonly (number | undefined)[]): number | undefined {
  let first: number | undefined;
  for (const time of times) if (time !== undefined && time < (first ?? Infinity)) first = time;
  return first;
}

function oldestOf(tip: ReadView, at: GroupPartition): number | undefined {
  return earliestTime([
    firstDue(tip, at.partition, at.unsettled()),
    ...sampleRetryAndParkedDueTimes(tip, at),
  ]);
}

/**
 * Returns the due time of the first uncancelled event in these ranges of the log of due events (the
 * fired log).
 */
function firstDue(
  tip: ReadView,
  partition: Partition,
  parts: Iterable<{ readonly sequence: number; readonly count: number }>,
): number | undefined {
  let passed = 0;
  let block: EventBlock | undefined;
  for (const { sequence, count } of parts) {
    const to = sequence + Math.min(count, PASSED_EVENTS_MAX + 1);
    for (let from = sequence; from < to;) {
      const spans = readFiredLog(tip, partition, { from, to, eventsMax: 1 });
      for (const span of spans) {
        for (let offset = span.offset; offset < span.offset + span.count; offset++) {
          if (block === undefined || offset < block.firstOffset || offset >= block.endOffset) {
            block = findBlock(tip, partition, offset);
          }
          const isGone = block?.isGone(offset - block.firstOffset) ?? true;
          if (!isGone || ++passed > PASSED_EVENTS_MAX) return span.due;
        }
      }
      const last = spans.at(-1);
      from = last === undefined ? to : last.sequence + last.count;
    }
  }
  return undefined;
}
