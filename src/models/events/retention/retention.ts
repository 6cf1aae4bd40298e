/**
 * Retention: removes events that fired, that every group settled, and that are old enough or too
 * many. An event that has not fired, or that a group has not settled, is never removed; nor is one
 * of a topic without groups, which still waits for its first consumer.
 *
 * It walks a partition's fired log from its oldest row. A removed event's id is kept in its block
 * while it is needed (id-blocks.ts), so that a duplicate is still known as one: the block is
 * rewritten with the ids alone. When no event of a block is left, and no id is needed, it goes.
 *
 * One operation removes a bounded part; callers repeat it until it removes nothing.
 */
import { keyU48 } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { deleteResultRows } from "../results/result-row.ts";
import type { Block } from "../topics/block.ts";
import { blockSize, writeBlock } from "../topics/block.ts";
import { FieldReader } from "../messages/field-reader.ts";
import type { FiredRowCut } from "../topics/fired.ts";
import { cutFiredRow, firedRowSpans, firedRowTime, firstSequence } from "../topics/fired.ts";
import { findBlock } from "../topics/lookup.ts";
import { putCheckpoint } from "../topics/partition-checkpoint.ts";
import type { Partition } from "../topics/partition.ts";
import { checkLater, neededUntil } from "./id-blocks.ts";
import type { FiredSpan } from "../topics/due-span.ts";
import type { ReadView } from "../../../store/base-tree.ts";

/** Most events that one operation removes, if they are of several spans. */
const OPERATION_EVENTS = 4096;
/** No block is added to an operation once it rewrites so many bytes of them. */
const OPERATION_BYTES = 4 * 1024 * 1024;

/** What may be removed. */
export interface RetentionRule {
  /** Wall clock, Unix ms; shard time may be ahead of it. */
  readonly now: number;
  /** Events that fired at or before this time, Unix ms; 0: age does not matter. */
  readonly firedBefore: number;
  /**
   * Events are removed while the partition has more bytes than this; Infinity: size does not
   * matter.
   */
  readonly bytesMax: number;
  /** No event of this or a larger offset. */
  readonly offsetMax: number;
  /** Nor of this or a larger sequence. */
  readonly sequenceMax?: number;
}

export interface Removed {
  readonly events: number;
  readonly bytes: number;
  /** Time of firing of the oldest row that is too young to be removed. */
  readonly youngAt: number | undefined;
}

/** How far retention may go in the partition's fired log: everything before it is settled. */
export function settledByAll(partition: Partition): number {
  let settled = Number.POSITIVE_INFINITY;
  for (const at of partition.positions) {
    if (!at.ephemeral) settled = Math.min(settled, at.settledSequence);
  }
  return settled === Number.POSITIVE_INFINITY ? 0 : settled;
}

/** Fired events that must stay: the first that a group has not settled, and all after it. */
export function heldBack(view: ReadView, partition: Partition): number {
  return partition.nextSequence - Math.max(settledByAll(partition), firstSequence(view, partition));
}

/** Removes the oldest events that the rule allows, as many as one operation may. */
export function removeFired(tx: Transaction, partition: Partition, rule: RetentionRule): Removed {
  const settled = Math.min(settledByAll(partition), rule.sequenceMax ?? Number.POSITIVE_INFINITY);
  const bytesBefore = partition.bytes;
  const removal = new Removal(tx, { partition, now: rule.now });
  const cuts: FiredRowCut[] = [];
  let youngAt: number | undefined;
  for (const row of tx.range(partition.firedPrefix, partition.firedEnd)) {
    const isOld = firedRowTime(row) <= rule.firedBefore;
    const spans = firedRowSpans(row);
    let removed = 0;
    let skip = 0;
    for (const span of spans) {
      // A batch is one span, and its finished events must not wait for its last one.
      const count = Math.min(span.count, settled - span.sequence, rule.offsetMax - span.offset);
      if (count <= 0) break;
      if (!isOld && bytesBefore - removal.bytes <= rule.bytesMax) {
        youngAt = firedRowTime(row);
        break;
      }
      if (!removal.add({ ...span, count })) break;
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
  // On a full disk the checkpoint may be larger than what a few small events free.
  tx.useReserve();
  tx.onUndone(() => {
    partition.bytes = bytesBefore;
  });
  for (const cut of cuts) cutFiredRow(tx, partition, cut);
  removal.store();
  // After a restart the last fired row and the checkpoint give the next sequence.
  putCheckpoint(tx, partition);
  return { events: removal.events, bytes: bytesBefore - partition.bytes, youngAt };
}

/** What one operation removes. */
class Removal {
  events = 0;
  /** About as many bytes as will be freed: what is kept of ids is not taken off. */
  bytes = 0;
  readonly #tx: Transaction;
  readonly #partition: Partition;
  readonly #now: number;
  readonly #blocks = new Map<number, BlockRemoval>();
  #last: BlockRemoval | undefined;
  #rewrittenBytes = 0;

  constructor(tx: Transaction, place: { readonly partition: Partition; readonly now: number }) {
    this.#tx = tx;
    this.#partition = place.partition;
    this.#now = place.now;
  }

  /** Notes a span; false when the operation has enough. */
  add({ offset, count }: FiredSpan): boolean {
    if (this.events >= OPERATION_EVENTS) return false;
    const isFull = this.#rewrittenBytes >= OPERATION_BYTES;
    if (isFull && this.#last?.holds(offset) !== true) return false;
    this.events += count;
    const end = offset + count;
    // A span is seldom in several blocks: see edited-block.ts.
    for (let at = offset; at < end;) {
      const removal = this.#removalAt(at);
      const next = Math.min(end, removal?.endOffset ?? at + 1);
      if (removal !== undefined) this.bytes += removal.add(at, next, this.#now);
      at = next;
    }
    return true;
  }

  store(): void {
    const place = { partition: this.#partition, now: this.#now };
    for (const removal of this.#blocks.values()) removal.store(this.#tx, place);
  }

  /** Undefined: the block was removed already. */
  #removalAt(offset: number): BlockRemoval | undefined {
    if (this.#last?.holds(offset) === true) return this.#last;
    const block = findBlock(this.#tx, this.#partition, offset);
    if (block === undefined) return undefined;
    let removal = this.#blocks.get(block.firstOffset);
    if (removal === undefined) {
      this.#rewrittenBytes += block.bytes.length;
      const place = { partition: this.#partition, block, now: this.#now };
      removal = new BlockRemoval(block, () => neededUntil(this.#tx, place));
      this.#blocks.set(block.firstOffset, removal);
    }
    this.#last = removal;
    return removal;
  }
}

/** The events of one block that are removed. */
class BlockRemoval {
  readonly #block: Block;
  readonly #neededUntil: () => number;
  /** Its result, once all events of the block are removed. */
  #keepIdsUntil: number | undefined;
  /** How many events are in the block. */
  readonly #events: number;
  readonly #positions = new Set<number>();
  #freed = 0;

  constructor(block: Block, idsNeededUntil: () => number) {
    this.#block = block;
    this.#neededUntil = idsNeededUntil;
    let events = 0;
    for (let k = 0; k < block.count; k++) if (!block.isGone(k)) events++;
    this.#events = events;
  }

  get endOffset(): number {
    return this.#block.endOffset;
  }

  holds(offset: number): boolean {
    return offset >= this.#block.firstOffset && offset < this.#block.endOffset;
  }

  /** Adds the events from one offset to before another; returns about how many bytes that frees. */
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

  /** The block is no longer needed. */
  #isWhole(now: number): boolean {
    if (this.#positions.size < this.#events) return false;
    this.#keepIdsUntil ??= this.#neededUntil();
    return this.#keepIdsUntil <= now;
  }

  store(
    tx: Transaction,
    { partition, now }: { readonly partition: Partition; readonly now: number },
  ): void {
    const block = this.#block;
    const { bytes } = block;
    const key = partition.blocksPrefix + keyU48(block.firstOffset);
    partition.bytes -= bytes.length;
    deleteResultRows(tx, { partition, block }, this.#isWhole(now) ? undefined : this.#positions);
    if (this.#isWhole(now)) {
      tx.delete(key);
      return;
    }
    const until = this.#keepIdsUntil;
    if (until !== undefined) checkLater(tx, { partition, block, now }, until);
    const starts: number[] = [];
    const ends: number[] = [];
    let size = 0;
    for (let k = 0; k < block.count; k++) {
      const start = block.start(k);
      const end = start + block.length(k);
      const kept = this.#positions.has(k) ? idField(bytes, start, end) : { start, end };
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
    const total = blockSize(block.count, block.sameDue, size);
    writeBlock(tx.reserve(key, total), source, block.sameDue);
    partition.bytes += total;
  }
}

/** The message_id field of an event: tag, length and text. */
export function idField(bytes: Buffer, start: number, end: number): { start: number; end: number } {
  const reader = new FieldReader().over(bytes, start, end);
  let id = { start, end: start };
  // A field starts where the one before it ends, however many bytes its tag and length take.
  for (let from = start; reader.next(); from = reader.at) {
    if (reader.field === 1 && reader.wireType === 2) id = { start: from, end: reader.end };
  }
  return id;
}
