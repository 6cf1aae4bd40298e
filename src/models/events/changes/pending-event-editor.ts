/**
 * Cancels and reschedules pending events inside one operation. It collects the events first, so
 * that each affected block and each affected span of the due index is rewritten only once.
 *
 *   cancel      the event's length becomes 0; its offset is not reused
 *   reschedule  a new schedule_ts is appended to the event, which gets a new span; if the new
 *               time has already come, the event goes straight to the fired log
 *
 * Other events in the same blocks may have fired; they are not changed here.
 */
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { EventBlock } from "../topics/block.ts";
import { deleteDueSpan, dueSpanKey, findDueSpan, putDueSpan } from "../topics/due-index.ts";
import type { BlockChange } from "../topics/edited-block.ts";
import { editAndStoreBlock } from "../topics/edited-block.ts";
import { appendFiredLog } from "../topics/fired-log.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import { findBlock } from "../topics/lookup.ts";
import { putPartitionCheckpoint } from "../topics/partition-checkpoint.ts";
import type { Partition } from "../topics/partition.ts";
import type { DueSpan, FiredSpan } from "../topics/due-span.ts";
import type { HistoryRecorder } from "../topics/history-entry.ts";
import { createCancelOrRescheduleEntry } from "../topics/history-entry.ts";

export type EventChange =
  | { readonly kind: "cancel" }
  | { readonly kind: "reschedule"; readonly at: number };

/** The callbacks that connect `PendingEventEditor` to the rest of the events model. */
export interface PendingEventEditorHooks {
  /** Returns the wall-clock time in Unix milliseconds. */
  wallNow(): number;
  /**
   * Called after events were rescheduled to the future time `due`, so that a timer can be set to
   * fire them.
   */
  onScheduled(partition: Partition, due: number): void;
  /** Called when events that fired immediately have become durable. */
  onFired(partition: Partition, spans: readonly FiredSpan[]): void;
  /** Called when the cancellation is durable. `block` is the block from before the change. */
  onCancelled(place: EventLocation, block: EventBlock): void;
  readonly history: HistoryRecorder;
}

/** An unmodified block, and which of its events are to be changed. */
interface Edit {
  readonly block: EventBlock;
  /** One flag for each event of the block: 1 if the event is to be changed. */
  readonly isChanged: Uint8Array;
}

/** The changes collected for one partition. */
class PartitionEdits {
  readonly partition: Partition;
  readonly blocks = new Map<number, Edit>();
  /** The entries of the due index (ranges of offsets) that contain changed events. */
  readonly spans = new Map<Key, DueSpan>();
  /** The offsets of the changed events. */
  readonly offsets: number[] = [];
  /** The result of the previous block lookup, cached because events mostly come in offset order. */
  lastEdit: Edit | undefined;
  lastSpan: DueSpan | undefined;

  constructor(partition: Partition) {
    this.partition = partition;
  }
}

export class PendingEventEditor {
  readonly #tx: Transaction;
  readonly #change: EventChange;
  readonly #hooks: PendingEventEditorHooks;
  readonly #partitions = new Map<Partition, PartitionEdits>();
  /** Whether the events are rescheduled to a time that has already come. */
  readonly #isDue: boolean;
  #bytes = 0;

  constructor(tx: Transaction, change: EventChange, hooks: PendingEventEditorHooks) {
    this.#tx = tx;
    this.#change = change;
    this.#hooks = hooks;
    this.#isDue = change.kind === "reschedule" && change.at <= Math.min(hooks.wallNow(), tx.now);
  }

  /** The total size of the blocks that will be rewritten. */
  get bytes(): number {
    return this.#bytes;
  }

  /**
   * If the event is pending, adds it to the events to change and returns true. Nothing is written
   * until store().
   */
  add({ partition, offset }: EventLocation): boolean {
    let edits = this.#partitions.get(partition);
    if (edits === undefined) {
      edits = new PartitionEdits(partition);
      this.#partitions.set(partition, edits);
    }
    const edit = this.#findEdit(edits, offset);
    if (edit === undefined) return false;
    const { block, isChanged } = edit;
    const position = offset - block.firstOffset;
    if (isChanged[position] === 1) return true;
    if (block.isGone(position)) return false;
    if (!this.#findSpan(edits, { due: block.due(position), offset })) return false;
    if (!edits.blocks.has(block.firstOffset)) {
      edits.blocks.set(block.firstOffset, edit);
      this.#bytes += block.bytes.length;
    }
    isChanged[position] = 1;
    edits.offsets.push(offset);
    return true;
  }

  /** Writes all collected changes and returns the number of changed events. */
  store(): number {
    const change = this.#blockChange();
    let count = 0;
    for (const edits of this.#partitions.values()) {
      if (edits.offsets.length > 0) this.#storePartition(edits, change);
      count += edits.offsets.length;
    }
    return count;
  }

  #blockChange(): BlockChange {
    const change = this.#change;
    if (change.kind === "cancel") return change;
    const { at } = change;
    return { kind: "reschedule", at, due: this.#isDue ? Math.max(at, this.#tx.now) : at };
  }

  #findEdit(edits: PartitionEdits, offset: number): Edit | undefined {
    const last = edits.lastEdit;
    if (last !== undefined && offset >= last.block.firstOffset && offset < last.block.endOffset) {
      return last;
    }
    const block = findBlock(this.#tx, edits.partition, offset);
    if (block === undefined) return undefined;
    const known = edits.blocks.get(block.firstOffset);
    edits.lastEdit = known ?? { block, isChanged: new Uint8Array(block.count) };
    return edits.lastEdit;
  }

  /**
   * Finds the entry that contains the event in the index of pending events, and adds it to the
   * entries to rewrite. Returns false if there is none.
   */
  #findSpan(
    edits: PartitionEdits,
    event: { readonly due: number; readonly offset: number },
  ): boolean {
    const { due, offset } = event;
    const last = edits.lastSpan;
    const skipped = offset - (last?.offset ?? 0);
    if (last?.due === due && skipped >= 0 && skipped < last.count) return true;
    const span = findDueSpan(this.#tx, edits.partition, event);
    if (span === undefined) return false;
    edits.lastSpan = span;
    edits.spans.set(dueSpanKey(edits.partition, span.due, span.offset), span);
    return true;
  }

  #storePartition(edits: PartitionEdits, change: BlockChange): void {
    const tx = this.#tx;
    const { partition } = edits;
    const { cancelled } = partition;
    tx.onUndone(() => {
      partition.cancelled = cancelled;
    });
    const offsets = Float64Array.from(edits.offsets).sort();
    this.#shortenSpans(edits, offsets);
    this.#recordHistory(edits, change);
    for (const edit of edits.blocks.values()) editAndStoreBlock(tx, partition, { ...edit, change });
    if (change.kind === "cancel") {
      partition.cancelled += offsets.length;
      this.#reportCancelled(edits);
    } else this.#move(partition, spansOfOffsets(offsets, change.due), change);
    putPartitionCheckpoint(tx, partition);
  }

  /**
   * Removes the changed events from the index of pending events, by splitting each affected range
   * of offsets around them.
   */
  #shortenSpans({ partition, spans }: PartitionEdits, offsets: Float64Array): void {
    for (const span of spans.values()) {
      const { due, offset, count } = span;
      deleteDueSpan(this.#tx, partition, span);
      let start = offset;
      for (let i = lowerBound(offsets, offset); start < offset + count; i++) {
        const end = Math.min(offsets[i] ?? Number.POSITIVE_INFINITY, offset + count);
        if (end > start)
          putDueSpan(this.#tx, partition, { due, offset: start, count: end - start });
        start = end + 1;
      }
    }
  }

  #recordHistory({ partition: { topic }, blocks }: PartitionEdits, change: BlockChange): void {
    for (const { block, isChanged } of blocks.values()) {
      for (let k = isChanged.indexOf(1); k >= 0; k = isChanged.indexOf(1, k + 1)) {
        const note = createCancelOrRescheduleEntry(
          block.due(k),
          change.kind === "cancel" ? undefined : change.at,
        );
        this.#hooks.history.note(this.#tx, { topic, event: block.event(k), note });
      }
    }
  }

  #reportCancelled({ partition, blocks }: PartitionEdits): void {
    this.#tx.onDurable(() => {
      for (const { block, isChanged } of blocks.values()) {
        for (let k = isChanged.indexOf(1); k >= 0; k = isChanged.indexOf(1, k + 1)) {
          this.#hooks.onCancelled({ partition, offset: block.firstOffset + k }, block);
        }
      }
    });
  }

  /**
   * Adds rescheduled events to the index of pending events or, if they are already due, to the log
   * of fired events.
   */
  #move(
    partition: Partition,
    spans: readonly DueSpan[],
    { at, due }: { readonly at: number; readonly due: number },
  ): void {
    const tx = this.#tx;
    if (this.#isDue) {
      const fired = appendFiredLog(tx, partition, { spans, scheduledFrom: at });
      tx.onDurable(() => this.#hooks.onFired(partition, fired));
      return;
    }
    for (const span of spans) putDueSpan(tx, partition, span);
    tx.onApplied(() => this.#hooks.onScheduled(partition, due));
  }
}

/** Groups ascending offsets into spans of consecutive offsets. */
function spansOfOffsets(offsets: Float64Array, due: number): DueSpan[] {
  const spans: DueSpan[] = [];
  for (let i = 0; i < offsets.length;) {
    const offset = offsets[i] as number;
    let count = 1;
    while (offsets[i + count] === offset + count) count++;
    spans.push({ due, offset, count });
    i += count;
  }
  return spans;
}

/** Returns the index of the first element that is not less than `offset`. */
function lowerBound(ascending: Float64Array, offset: number): number {
  let low = 0;
  let high = ascending.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((ascending[middle] as number) < offset) low = middle + 1;
    else high = middle;
  }
  return low;
}
