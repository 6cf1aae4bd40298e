/**
 * Cancelling and rescheduling inside one operation: collects the events, then rewrites each block
 * they are in once, and the spans of the due index that hold them.
 *
 *   cancel      the event's length becomes 0; its offset stays taken
 *   reschedule  the event gets a new schedule_ts behind its bytes and a span of its own; if that
 *               time has come it goes to the fired log at once
 *
 * Only pending events can be changed: others of their blocks may have fired.
 */
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { Block } from "../topics/block.ts";
import { deleteDueSpan, dueSpanKey, findDueSpan, putDueSpan } from "../topics/due-index.ts";
import type { BlockChange } from "../topics/edited-block.ts";
import { replaceBlock } from "../topics/edited-block.ts";
import { appendFired } from "../topics/fired.ts";
import type { Place } from "../dedup/find-event.ts";
import { findBlock } from "../topics/lookup.ts";
import { putCheckpoint } from "../topics/partition-checkpoint.ts";
import type { Partition } from "../topics/partition.ts";
import type { DueSpan, FiredSpan } from "../topics/due-span.ts";
import type { Notes } from "../topics/note.ts";
import { changeNote } from "../topics/note.ts";

export type PendingChange =
  | { readonly kind: "cancel" }
  | { readonly kind: "reschedule"; readonly at: number };

/** What changes of pending events need from the model, and report to it. */
export interface PendingChangeHooks {
  /** Wall clock, Unix ms. */
  wallNow(): number;
  /** Events were put into the due index, due at `due`. */
  onScheduled(partition: Partition, due: number): void;
  /** Events that were due at once are durable. */
  onFired(partition: Partition, spans: readonly FiredSpan[]): void;
  /** The event is gone for good: that is durable. `block` is as it was. */
  onCancelled(place: Place, block: Block): void;
  readonly history: Notes;
}

/** A block as it was when the operation began to look at it. */
interface Edit {
  readonly block: Block;
  /** Per position: 1 when the event changes. */
  readonly isChanged: Uint8Array;
}

/** Changes in a partition. */
class PartitionEdits {
  readonly partition: Partition;
  readonly blocks = new Map<number, Edit>();
  /** Spans of the due index that hold changed events. */
  readonly spans = new Map<Key, DueSpan>();
  /** Offsets of changed events. */
  readonly offsets: number[] = [];
  /** Events come in the order of their offsets, mostly: the next look-up is often the last one. */
  lastEdit: Edit | undefined;
  lastRun: DueSpan | undefined;

  constructor(partition: Partition) {
    this.partition = partition;
  }
}

export class PendingChanges {
  readonly #tx: Transaction;
  readonly #change: PendingChange;
  readonly #hooks: PendingChangeHooks;
  readonly #partitions = new Map<Partition, PartitionEdits>();
  /** The time to which events are moved has come. */
  readonly #isDue: boolean;
  #bytes = 0;

  constructor(tx: Transaction, change: PendingChange, hooks: PendingChangeHooks) {
    this.#tx = tx;
    this.#change = change;
    this.#hooks = hooks;
    this.#isDue = change.kind === "reschedule" && change.at <= Math.min(hooks.wallNow(), tx.now);
  }

  /** Bytes of the blocks that will be rewritten. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Adds the event if it is pending. Reads only: add() everything, then store(). */
  add({ partition, offset }: Place): boolean {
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

  /** Writes everything; returns how many events changed. */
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

  /** Notes the span of the due index that holds the event; false when none does. */
  #findSpan(
    edits: PartitionEdits,
    event: { readonly due: number; readonly offset: number },
  ): boolean {
    const { due, offset } = event;
    const last = edits.lastRun;
    const skipped = offset - (last?.offset ?? 0);
    if (last?.due === due && skipped >= 0 && skipped < last.count) return true;
    const span = findDueSpan(this.#tx, edits.partition, event);
    if (span === undefined) return false;
    edits.lastRun = span;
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
    this.#note(edits, change);
    for (const edit of edits.blocks.values()) replaceBlock(tx, partition, { ...edit, change });
    if (change.kind === "cancel") {
      partition.cancelled += offsets.length;
      this.#tellCancelled(edits);
    } else this.#move(partition, spansOfOffsets(offsets, change.due), change);
    putCheckpoint(tx, partition);
  }

  /** Leaves in the due index what does not change of the spans. */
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

  #note({ partition: { topic }, blocks }: PartitionEdits, change: BlockChange): void {
    for (const { block, isChanged } of blocks.values()) {
      for (let k = isChanged.indexOf(1); k >= 0; k = isChanged.indexOf(1, k + 1)) {
        const note = changeNote(block.due(k), change.kind === "cancel" ? undefined : change.at);
        this.#hooks.history.note(this.#tx, { topic, event: block.event(k), note });
      }
    }
  }

  #tellCancelled({ partition, blocks }: PartitionEdits): void {
    this.#tx.onDurable(() => {
      for (const { block, isChanged } of blocks.values()) {
        for (let k = isChanged.indexOf(1); k >= 0; k = isChanged.indexOf(1, k + 1)) {
          this.#hooks.onCancelled({ partition, offset: block.firstOffset + k }, block);
        }
      }
    });
  }

  /** Puts moved events where they wait, or where they are when their time has come. */
  #move(
    partition: Partition,
    spans: readonly DueSpan[],
    { at, due }: { readonly at: number; readonly due: number },
  ): void {
    const tx = this.#tx;
    if (this.#isDue) {
      const fired = appendFired(tx, partition, { spans, scheduledFrom: at });
      tx.onDurable(() => this.#hooks.onFired(partition, fired));
      return;
    }
    for (const span of spans) putDueSpan(tx, partition, span);
    tx.onApplied(() => this.#hooks.onScheduled(partition, due));
  }
}

/** Spans of consecutive offsets, which are ascending. */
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

/** Place of the first offset that is not smaller. */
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
