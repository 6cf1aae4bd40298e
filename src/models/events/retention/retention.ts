/**
 * Removes events that have fired, that every group has settled, and that exceed the age or size
 * limit. Pending and unsettled events are never removed, and neither are the events of a topic
 * without groups, which still wait for their first consumer.
 *
 * Retention walks a partition's fired log from its oldest row. The block of a removed event is
 * rewritten with only the event's id, so that duplicates are still detected for as long as
 * necessary (id-blocks.ts). A block is deleted when it has no events left and none of its ids is
 * needed.
 *
 * An event's age counts from its firing, but that of its result from its end. So an event that was
 * finished late leaves its result row, which is deleted by a later check, or with the block. If it
 * has no such row, it leaves a mark beside its id (success-mark.ts).
 *
 * One operation removes a bounded number of events; callers repeat it until it removes nothing.
 */
import { encodeKeyU48 } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { offsetsFinishedAfter } from "../dedup/finish-times.ts";
import { deleteResultRows, offsetsWithResultRows, putResultRow } from "../results/result-row.ts";
import { SUCCESS_MARK } from "../dedup/success-mark.ts";
import type { EventBlock, EventBlockInput } from "../topics/block.ts";
import { encodedBlockBytes, writeBlock } from "../topics/block.ts";
import { ProtobufFieldReader } from "../messages/field-reader.ts";
import type { FiredRowTrimOptions } from "../topics/fired-log.ts";
import {
  trimFiredRow,
  decodeFiredRowSpans,
  firedRowTime,
  firstFiredSequence,
} from "../topics/fired-log.ts";
import { findBlock } from "../topics/lookup.ts";
import {
  countCancelledInFiredLog,
  putPartitionCheckpoint,
} from "../topics/partition-checkpoint.ts";
import type { Partition } from "../topics/partition.ts";
import {
  createMayRunAgainCheck,
  scheduleIdOnlyBlockExpiry,
  idOnlyBlockExpiryTime,
  scheduleResultExpiry,
} from "./id-blocks.ts";
import type { FiredSpan } from "../topics/due-span.ts";
import type { ReadView } from "../../../store/base-tree.ts";

/** An operation takes on no more events once it removes this many. */
const OPERATION_EVENTS = 4096;
/** An operation accepts no more blocks once it rewrites this many bytes. */
const OPERATION_BYTES = 4 * 1024 * 1024;

/** The conditions under which events that all groups have finished are removed. */
export interface RetentionRule {
  /** The wall-clock time in Unix ms. Unlike `tx.now`, it goes back when the clock is set back. */
  readonly now: number;
  /** Events that fired at or before this time (Unix ms) are removed. 0 disables the age limit. */
  readonly firedBefore: number;
  /**
   * Events are removed while the partition is larger than this. Infinity disables the size limit.
   */
  readonly bytesMax: number;
  /** Events at this or a higher offset are kept. */
  readonly offsetMax: number;
  /** Events at this or a higher sequence number are kept. */
  readonly sequenceMax?: number;
}

export interface EventRemovalResult {
  readonly events: number;
  readonly bytes: number;
  /** The firing time of the oldest event that was kept because it is too recent. */
  readonly youngAt: number | undefined;
}

/**
 * Returns the sequence number of the first fired event that a permanent consumer group still needs.
 * Returns 0 if there is no such group, so that all events are kept.
 */
export function firstSequenceNeededByGroups(partition: Partition): number {
  let settled = Number.POSITIVE_INFINITY;
  for (const at of partition.positions) {
    if (!at.ephemeral) settled = Math.min(settled, at.settledSequence);
  }
  return settled === Number.POSITIVE_INFINITY ? 0 : settled;
}

/**
 * Counts the fired events that retention must keep: the first event that a group still needs, and
 * all later events that are not cancelled.
 *
 * An exact count would read every block. So cancelled events that all groups have passed may be
 * included while the partition also has older, removable events.
 */
export function countUnremovableEvents(view: ReadView, partition: Partition): number {
  const first = firstFiredSequence(view, partition);
  const from = Math.max(firstSequenceNeededByGroups(partition), first);
  // Each term is a lower bound of the cancelled events from that sequence number on.
  let cancelled = Math.max(0, partition.cancelledInFiredLog - (from - first));
  for (const { cancelledCount } of partition.positions) {
    const [, , queued = 0] = cancelledCount ?? [];
    cancelled = Math.max(cancelled, queued);
  }
  return Math.max(0, partition.nextSequence - from - cancelled);
}

/** Removes the oldest events that the rule allows, up to the limits of one operation. */
export function removeFiredEvents(
  tx: Transaction,
  partition: Partition,
  rule: RetentionRule,
): EventRemovalResult {
  const settled = Math.min(
    firstSequenceNeededByGroups(partition),
    rule.sequenceMax ?? Number.POSITIVE_INFINITY,
  );
  const bytesBefore = partition.bytes;
  const removal = new FiredEventRemover(tx, { partition, now: rule.now });
  const cuts: FiredRowTrimOptions[] = [];
  let youngAt: number | undefined;
  for (const row of tx.range(partition.firedPrefix, partition.firedEnd)) {
    const isOld = firedRowTime(row) <= rule.firedBefore;
    const spans = decodeFiredRowSpans(row);
    let removed = 0;
    let skip = 0;
    for (const span of spans) {
      // Remove just the start of a range if necessary, so that the finished events of a batch need
      // not wait for its last event.
      const count = Math.min(span.count, settled - span.sequence, rule.offsetMax - span.offset);
      if (count <= 0) break;
      if (!isOld && bytesBefore - removal.bytes <= rule.bytesMax) {
        youngAt = firedRowTime(row);
        break;
      }
      if (!removal.add({ ...span, count }, isOld)) break;
      if (count < span.count) {
        skip = count;
        break;
      }
      removed++;
    }
    if (removed + skip > 0) cuts.push({ row, keep: spans.length - removed, skip });
    if (removed < spans.length) break;
  }
  if (removal.events === 0) return { events: 0, bytes: 0, youngAt };
  // Allow the use of reserved disk space, so that removal works on a full disk. The checkpoint
  // written below may take more space than a few small events free.
  tx.useReserve();
  tx.onUndone(() => {
    partition.bytes = bytesBefore;
  });
  for (const cut of cuts) trimFiredRow(tx, partition, cut);
  removal.store(rule.firedBefore);
  countCancelledInFiredLog(tx, partition, -removal.cancelledEvents);
  // Store the partition's counters. If the log of fired events is now empty, a restart could not
  // otherwise recover the next sequence number.
  putPartitionCheckpoint(tx, partition);
  return { events: removal.events, bytes: bytesBefore - partition.bytes, youngAt };
}

/** Collects the events that one operation removes, grouped by block. */
class FiredEventRemover {
  events = 0;
  /** The approximate number of freed bytes. It ignores the space of the ids that are kept. */
  bytes = 0;
  readonly #tx: Transaction;
  readonly #partition: Partition;
  readonly #now: number;
  readonly #blocks = new Map<number, BlockRemoval>();
  #last: BlockRemoval | undefined;
  #rewrittenBytes = 0;

  constructor(tx: Transaction, context: { readonly partition: Partition; readonly now: number }) {
    this.#tx = tx;
    this.#partition = context.partition;
    this.#now = context.now;
  }

  /**
   * Adds a range of events to remove, for their age if `isOld`, and otherwise for their size.
   * Returns false if the operation is already full.
   */
  add({ offset, count }: FiredSpan, isOld: boolean): boolean {
    if (this.events >= OPERATION_EVENTS) return false;
    const isFull = this.#rewrittenBytes >= OPERATION_BYTES;
    if (isFull && this.#last?.holds(offset) !== true) return false;
    this.events += count;
    const end = offset + count;
    // Loop, because a range of events covers several blocks if its block was split; see
    // edited-block.ts.
    for (let at = offset; at < end;) {
      const removal = this.#removalAt(at);
      const next = Math.min(end, removal?.endOffset ?? at + 1);
      if (removal !== undefined) this.bytes += removal.add(at, next, this.#now);
      if (removal !== undefined && isOld) removal.hasOldEvents = true;
      at = next;
    }
    return true;
  }

  /** The number of the added events that had already left their blocks. */
  get cancelledEvents(): number {
    let count = this.events;
    for (const removal of this.#blocks.values()) count -= removal.removedEvents;
    return count;
  }

  /** The results of old events that were finished after `endedBefore` are kept. */
  store(endedBefore: number): void {
    const context = { partition: this.#partition, now: this.#now, endedBefore };
    for (const removal of this.#blocks.values()) removal.store(this.#tx, context);
  }

  /**
   * Returns the BlockRemoval for the block that contains `offset`, creating it if needed, or
   * undefined if the block was deleted.
   */
  #removalAt(offset: number): BlockRemoval | undefined {
    if (this.#last?.holds(offset) === true) return this.#last;
    const block = findBlock(this.#tx, this.#partition, offset);
    if (block === undefined) return undefined;
    let removal = this.#blocks.get(block.firstOffset);
    if (removal === undefined) {
      this.#rewrittenBytes += block.bytes.length;
      const context = { partition: this.#partition, block, now: this.#now };
      removal = new BlockRemoval(block, () => idOnlyBlockExpiryTime(this.#tx, context));
      this.#blocks.set(block.firstOffset, removal);
    }
    this.#last = removal;
    return removal;
  }
}

interface BlockRemovalContext {
  readonly partition: Partition;
  readonly now: number;
  readonly endedBefore: number;
}

/** Collects the events to remove from one block, and then rewrites or deletes the block. */
class BlockRemoval {
  hasOldEvents = false;
  readonly #block: EventBlock;
  readonly #neededUntil: () => number;
  /**
   * The time until which the block's event ids must be kept. It is computed once all events of the
   * block are removed.
   */
  #keepIdsUntil: number | undefined;
  /** The number of live events in the block before this removal. */
  readonly #events: number;
  readonly #positions = new Set<number>();
  #freed = 0;

  constructor(block: EventBlock, idsNeededUntil: () => number) {
    this.#block = block;
    this.#neededUntil = idsNeededUntil;
    let events = 0;
    for (let k = 0; k < block.count; k++) if (!block.isGone(k)) events++;
    this.#events = events;
  }

  get endOffset(): number {
    return this.#block.endOffset;
  }

  get removedEvents(): number {
    return this.#positions.size;
  }

  holds(offset: number): boolean {
    return offset >= this.#block.firstOffset && offset < this.#block.endOffset;
  }

  /** Adds the events in [offset, end), and returns approximately how many bytes that frees. */
  add(offset: number, end: number, now: number): number {
    const block = this.#block;
    const before = this.#freed;
    for (let k = offset - block.firstOffset; k < end - block.firstOffset; k++) {
      if (block.isGone(k)) continue;
      this.#positions.add(k);
      this.#freed += block.length(k);
    }
    if (this.#isWhole(now)) this.#freed = block.bytes.length;
    return this.#freed - before;
  }

  /** Returns whether the whole block can be deleted, including its ids. */
  #isWhole(now: number): boolean {
    if (this.#positions.size < this.#events) return false;
    this.#keepIdsUntil ??= this.#neededUntil();
    return this.#keepIdsUntil <= now;
  }

  /**
   * Deletes the results of the removed events, except those that are too recent. Returns the
   * positions of the recent events that need a success mark.
   */
  #removeResults(tx: Transaction, { partition, endedBefore }: BlockRemovalContext): Set<number> {
    const block = this.#block;
    const range = { offset: block.firstOffset, end: block.endOffset, time: endedBefore };
    const recent = this.hasOldEvents ? offsetsFinishedAfter(tx, partition, range) : [];
    const marked = new Set<number>();
    if (recent.length === 0) {
      deleteResultRows(tx, { partition, block }, this.#positions);
      return marked;
    }
    const withRow = new Set(offsetsWithResultRows(tx, { partition, block }));
    const mayRunAgain = createMayRunAgainCheck(tx, { partition, block });
    const expired = new Set(this.#positions);
    const kept: number[] = [];
    for (const offset of recent) {
      const position = offset - block.firstOffset;
      if (!expired.delete(position)) continue;
      if (withRow.has(offset)) kept.push(offset);
      else if (mayRunAgain(offset)) {
        // Its outcome can still change, and a mark could outlast the row that records that.
        putResultRow(tx, { partition, offset }, {});
        kept.push(offset);
      } else marked.add(position);
    }
    if (withRow.size > 0) deleteResultRows(tx, { partition, block }, expired);
    scheduleResultExpiry(tx, { partition, block }, kept);
    return marked;
  }

  store(tx: Transaction, context: BlockRemovalContext): void {
    const { partition, now } = context;
    const block = this.#block;
    const { bytes } = block;
    const key = partition.blocksPrefix + encodeKeyU48(block.firstOffset);
    partition.bytes -= bytes.length;
    if (this.#isWhole(now)) {
      deleteResultRows(tx, { partition, block });
      tx.delete(key);
      return;
    }
    const marked = this.#removeResults(tx, context);
    const until = this.#keepIdsUntil;
    if (until !== undefined) scheduleIdOnlyBlockExpiry(tx, { partition, block, now }, until);
    const starts: number[] = [];
    const ends: number[] = [];
    let size = marked.size * SUCCESS_MARK.length;
    for (let k = 0; k < block.count; k++) {
      const start = block.start(k);
      const end = start + block.length(k);
      const kept = this.#positions.has(k)
        ? messageIdFieldByteRange(bytes, start, end)
        : { start, end };
      starts.push(kept.start);
      ends.push(kept.end);
      size += kept.end - kept.start;
    }
    const source = {
      bytes,
      createdAt: block.createdAt,
      count: block.count,
      start: (k: number) => starts[k] as number,
      end: (k: number) => ends[k] as number,
      due: (k: number) => block.due(k),
      removed: (k: number) => (this.#positions.has(k) || block.isRemoved(k)) && block.length(k) > 0,
    };
    const total = encodedBlockBytes(block.count, block.sameDue, size);
    const events = marked.size === 0 ? source : withSuccessMarks(source, { marked, size });
    writeBlock(tx.reserve(key, total), events, block.sameDue);
    partition.bytes += total;
  }
}

/** Copies the events, which take `size` bytes with the marks at the positions in `marked`. */
function withSuccessMarks(
  source: EventBlockInput,
  { marked, size }: { readonly marked: ReadonlySet<number>; readonly size: number },
): EventBlockInput {
  const bytes = Buffer.allocUnsafe(size);
  const starts = [0];
  for (let k = 0, at = 0; k < source.count; k++) {
    at += source.bytes.copy(bytes, at, source.start(k), source.end(k));
    if (marked.has(k)) for (const byte of SUCCESS_MARK) bytes[at++] = byte;
    starts.push(at);
  }
  return {
    ...source,
    bytes,
    start: (k) => starts[k] as number,
    end: (k) => starts[k + 1] as number,
  };
}

/** Returns the byte range of an event's message_id field, including its tag and length. */
export function messageIdFieldByteRange(
  bytes: Buffer,
  start: number,
  end: number,
): { start: number; end: number } {
  const reader = new ProtobufFieldReader().over(bytes, start, end);
  let id = { start, end: start };
  // A field starts where the one before it ends, however many bytes its tag and length take.
  for (let from = start; reader.next(); from = reader.at) {
    if (reader.field === 1 && reader.wireType === 2) id = { start: from, end: reader.end };
  }
  return id;
}
