/**
 * Collects the pending events that a change affects, so that each of their blocks and each of their
 * spans in the due index is rewritten only once.
 */
import type { Key } from "../../../base/key.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import type { EventBlock } from "../topics/block.ts";
import { dueSpanKey, findDueSpan, findDueSpanStartingAt } from "../topics/due-index.ts";
import type { DueSpan } from "../topics/due-span.ts";
import { findBlock } from "../topics/lookup.ts";
import type { Partition } from "../topics/partition.ts";

/** An unmodified block, and which of its events are to be changed. */
export interface BlockEdit {
  readonly block: EventBlock;
  /** One flag for each event of the block: 1 if the event is to be changed. */
  readonly isChanged: Uint8Array;
}

/** The changes collected for one partition. */
export class PartitionEdits {
  readonly partition: Partition;
  readonly blocks = new Map<number, BlockEdit>();
  /** The entries of the due index (ranges of offsets) that contain changed events. */
  readonly spans = new Map<Key, DueSpan>();
  /** The offsets of the changed events. */
  readonly offsets: number[] = [];
  /** The result of the previous block lookup, cached because events mostly come in offset order. */
  lastEdit: BlockEdit | undefined;
  lastSpan: DueSpan | undefined;

  constructor(partition: Partition) {
    this.partition = partition;
  }
}

export class PendingEventSet {
  readonly #view: ReadView;
  readonly #partitions = new Map<Partition, PartitionEdits>();
  #bytes = 0;

  constructor(view: ReadView) {
    this.#view = view;
  }

  /** The total size of the blocks that will be rewritten. */
  get bytes(): number {
    return this.#bytes;
  }

  /** If the event is pending, adds it and returns true. */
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

  /** Returns the changes of the partitions that have any. */
  partitions(): PartitionEdits[] {
    return [...this.#partitions.values()].filter(({ offsets }) => offsets.length > 0);
  }

  #findEdit(edits: PartitionEdits, offset: number): BlockEdit | undefined {
    const last = edits.lastEdit;
    if (last !== undefined && offset >= last.block.firstOffset && offset < last.block.endOffset) {
      return last;
    }
    const block = findBlock(this.#view, edits.partition, offset);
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
    const span = findSpanAfter(this.#view, edits.partition, { due, offset, last });
    if (span === undefined) return false;
    edits.lastSpan = span;
    edits.spans.set(dueSpanKey(edits.partition, span.due, span.offset), span);
    return true;
  }
}

/** Works like findDueSpan(). `last` is the span of the previous event. */
export function findSpanAfter(
  view: ReadView,
  partition: Partition,
  event: { readonly due: number; readonly offset: number; readonly last: DueSpan | undefined },
): DueSpan | undefined {
  // After an event with a due time of its own, the next probably has one too. That saves a search.
  const own = event.last?.count === 1 ? findDueSpanStartingAt(view, partition, event) : undefined;
  return own ?? findDueSpan(view, partition, event);
}

/** Splits a span around the ascending `offsets`, and returns the parts that remain. */
export function spansWithout({ due, offset, count }: DueSpan, offsets: Float64Array): DueSpan[] {
  const spans: DueSpan[] = [];
  let start = offset;
  for (let i = lowerBound(offsets, offset); start < offset + count; i++) {
    const end = Math.min(offsets[i] ?? Number.POSITIVE_INFINITY, offset + count);
    if (end > start) spans.push({ due, offset: start, count: end - start });
    start = end + 1;
  }
  return spans;
}

/** Groups ascending offsets into spans of consecutive offsets. */
export function spansOfOffsets(offsets: Float64Array, due: number): DueSpan[] {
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
