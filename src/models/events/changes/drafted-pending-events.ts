/**
 * Drafts the part of a large cancel or reschedule that concerns pending events (prepared-change.ts).
 *
 * Each old span of the due index, each block and each new span is a part of the draft. A concurrent
 * write drops only the parts whose rows it writes, and the operation writes those again. An event
 * whose old span was not written is still pending, so only the others are looked up again.
 */
import { StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { DraftPart, WriteDraft } from "../../../shard/write-draft.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { must } from "../../../base/assert.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import { staysSuccessor } from "../topics/successors.ts";
import type { EventBlock } from "../topics/block.ts";
import { dueSpanKey, writeDueSpanRow } from "../topics/due-index.ts";
import type { DueSpan } from "../topics/due-span.ts";
import { writeEditedBlock } from "../topics/edited-block.ts";
import type { BlockChange } from "../topics/edited-block.ts";
import { findBlock } from "../topics/lookup.ts";
import { OffsetSet } from "../topics/offset-set.ts";
import type { Partition } from "../topics/partition.ts";
import type { CheckedEnds, DraftedEnd, DraftEnd } from "./drafted-ends.ts";
import type { FiredEventStateReader } from "./fired-states.ts";
import {
  findSpanAfter,
  PendingEventSet,
  spansOfOffsets,
  spansWithout,
} from "./pending-event-set.ts";
import type { BlockEdit } from "./pending-event-set.ts";

/** A part, and the positions [from, to) of its events among the partition's drafted events. */
interface EventsPart {
  readonly part: DraftPart;
  readonly from: number;
  readonly to: number;
}

interface DraftedBlock extends EventsPart, BlockEdit {
  readonly addedBytes: number;
}

/** Receives the events that are cancelled for a debounced publish, with their unchanged blocks. */
export interface PredecessorCollector {
  /** The event does not count if its block's `part` is dropped. */
  add(location: EventLocation, block: EventBlock, part: DraftPart): void;
  /** Forgets what an earlier operation, which was undone, has added. */
  beginOperation(): void;
  addForOperation(location: EventLocation, block: EventBlock): void;
}

export interface PendingDraftOptions {
  readonly tip: ReadView;
  readonly draft: WriteDraft;
  readonly change: BlockChange;
  /** Whether the events are rescheduled to a time that has come, and so get no new spans. */
  readonly isDue: boolean;
  readonly draftEnd: DraftEnd;
  readonly predecessors: PredecessorCollector | undefined;
}

export interface PendingCheck {
  readonly states: FiredEventStateReader;
  readonly ends: CheckedEnds;
  /** Takes over an event that is no longer pending, with its drafted end. */
  onLeft(location: EventLocation, end: DraftedEnd | undefined): void;
}

/** The changed events of a partition, after all their rows were written. */
export interface WrittenPendingEvents {
  readonly partition: Partition;
  readonly offsets: Float64Array;
  readonly blocks: readonly BlockEdit[];
  readonly addedBytes: number;
}

/** The selected pending events of one partition. */
export class DraftedPendingEvents {
  readonly partition: Partition;
  readonly #options: PendingDraftOptions;
  readonly #meter = new StepMeter();
  /** The events in ascending order, and the end of each. */
  readonly #offsets: number[] = [];
  readonly #ends: (DraftedEnd | undefined)[] = [];
  readonly #oldSpans: EventsPart[] = [];
  /** The old spans that have the key of a new span, by `from`. */
  readonly #sameKey = new Map<number, EventsPart>();
  readonly #blocks: DraftedBlock[] = [];
  readonly #newSpans: EventsPart[] = [];

  constructor(options: PendingDraftOptions, partition: Partition) {
    this.#options = options;
    this.partition = partition;
  }

  get isEmpty(): boolean {
    return this.#offsets.length === 0;
  }

  /** Drafts the selected events that are pending, and returns the others. */
  *write(selected: OffsetSet): Steps<OffsetSet> {
    const others = yield* this.#deleteSpans(selected);
    yield* this.#writeBlocks(others);
    yield* this.#writeSpans();
    return others;
  }

  /**
   * Drops the parts that are outdated. Returns the steps that write their rows, which must
   * run after the draft was added to the operation.
   */
  *check(
    tx: Transaction,
    { states, ends, onLeft }: PendingCheck,
  ): Steps<Steps<WrittenPendingEvents>> {
    const { draft } = this.#options;
    const { partition } = this;
    const found = new PendingEventSet(tx);
    const isMoved = new Uint8Array(this.#offsets.length);
    const hasLeft = new Uint8Array(this.#offsets.length);
    for (const { part, from, to } of this.#oldSpans) {
      for (let at = from; at < to; at++) {
        if (part.isDropped) {
          const location = { partition, offset: this.#offsets[at] as number };
          isMoved[at] = 1;
          hasLeft[at] = !states.hasJustFound(location) && found.add(location) ? 0 : 1;
          if (hasLeft[at] === 1) onLeft(location, this.#ends[at]);
          if (this.#meter.add(0)) yield;
        }
        if (hasLeft[at] === 0) ends.keep(this.#ends[at]);
      }
    }
    const dropIfAny = (parts: readonly EventsPart[], flags: Uint8Array): void => {
      if (!flags.includes(1)) return;
      for (const { part, from, to } of parts)
        if (flags.subarray(from, to).includes(1)) draft.drop(part);
    };
    dropIfAny(this.#blocks, hasLeft);
    // The present span of a moved event may have the key of its new span, and is deleted first.
    dropIfAny(this.#newSpans, isMoved);
    return this.#writeDropped(tx, found, hasLeft);
  }

  *#deleteSpans(selected: OffsetSet): Steps<OffsetSet> {
    const { tip, draft, change } = this.#options;
    const { partition } = this;
    const offsets = this.#offsets;
    const others = new OffsetSet();
    let block: EventBlock | undefined;
    let last: DueSpan | undefined;
    for (let offset = selected.next(0); offset >= 0;) {
      if (this.#meter.add(0)) yield;
      // An outdated block can only make a pending event one of the others.
      if (block === undefined || offset >= block.endOffset) {
        block = findBlock(tip, partition, offset);
        if (this.#meter.add(block?.bytes.length ?? 0)) yield;
      }
      const due = block?.due(offset - block.firstOffset);
      const span = due === undefined ? due : findSpanAfter(tip, partition, { due, offset, last });
      // The operation reschedules debounced successors itself, because they keep their due time.
      if (span === undefined || (change.kind !== "cancel" && staysSuccessor(partition, span.due))) {
        others.add(offset, 1);
        offset = selected.next(offset + 1);
        continue;
      }
      const from = offsets.length;
      for (; offset >= 0 && offset < span.offset + span.count; offset = selected.next(offset + 1))
        offsets.push(offset);
      const part = draft.beginPart();
      const old = { part, from, to: offsets.length };
      this.#oldSpans.push(old);
      const isSameDue = change.kind === "reschedule" && change.due === span.due;
      if (isSameDue && span.offset === offsets[from]) this.#sameKey.set(from, old);
      // A reschedule has joined these events to earlier ones, whose rows are in another part.
      if (last !== undefined && span.offset < last.offset + last.count) draft.drop(part);
      last = span;
      if (part.isDropped) continue;
      draft.delete(dueSpanKey(partition, span.due, span.offset));
      if (offsets.length - from === span.count) continue;
      for (const rest of spansWithout(span, Float64Array.from(offsets.slice(from)))) {
        writeDueSpanRow(draft, partition, rest);
        if (this.#meter.add(0)) yield;
      }
    }
    return others;
  }

  *#writeBlocks(others: OffsetSet): Steps<void> {
    const { tip, draft, change, draftEnd, predecessors } = this.#options;
    const { partition } = this;
    const offsets = this.#offsets;
    let lastEnd = 0;
    for (let from = 0, to = 1; from < offsets.length; from = to++) {
      const block = findBlock(tip, partition, offsets[from] as number);
      // The event has fired meanwhile, and retention has removed it.
      if (block === undefined) continue;
      const isChanged = new Uint8Array(block.count);
      for (to = from; (offsets[to] ?? Infinity) < block.endOffset; to++)
        isChanged[(offsets[to] as number) - block.firstOffset] = 1;
      const part = draft.beginPart();
      // A block can be in only one part, and that of its fired events saves more work.
      const other = predecessors === undefined ? others.next(block.firstOffset) : -1;
      const isShared = block.firstOffset < lastEnd || (other >= 0 && other < block.endOffset);
      if (isShared) draft.drop(part);
      const edit = { block, isChanged };
      const addedBytes = isShared ? 0 : writeEditedBlock(draft, partition, { ...edit, change });
      this.#blocks.push({ ...edit, part, from, to, addedBytes });
      lastEnd = block.endOffset;
      if (this.#meter.add(block.bytes.length)) yield;
      for (let at = from; at < to; at++) {
        const offset = offsets[at] as number;
        if (block.isGone(offset - block.firstOffset)) continue;
        this.#ends[at] = draftEnd(block.event(offset - block.firstOffset), { partition, offset });
        predecessors?.add({ partition, offset }, block, part);
        if (this.#meter.add(0)) yield;
      }
    }
  }

  *#writeSpans(): Steps<void> {
    const { draft } = this.#options;
    let from = 0;
    for (const span of this.#newSpansOf(Float64Array.from(this.#offsets))) {
      const to = from + span.count;
      // A row can be in only one part. The old span's part will do if it has all the events.
      const old = this.#sameKey.get(from);
      const part = old !== undefined && to <= old.to ? old.part : draft.beginPart();
      draft.resumePart(part);
      if (old !== undefined && part !== old.part) draft.drop(part);
      else writeDueSpanRow(draft, this.partition, span);
      this.#newSpans.push({ part, from, to });
      from = to;
      if (this.#meter.add(0)) yield;
    }
  }

  #newSpansOf(offsets: Float64Array): DueSpan[] {
    const { change, isDue } = this.#options;
    return change.kind === "cancel" || isDue ? [] : spansOfOffsets(offsets, change.due);
  }

  *#writeDropped(
    tx: Transaction,
    found: PendingEventSet,
    hasLeft: Uint8Array,
  ): Steps<WrittenPendingEvents> {
    const { partition } = this;
    const remaining = ({ from, to }: Omit<EventsPart, "part">): Float64Array => {
      const offsets = new Float64Array(to - from);
      let count = 0;
      for (let at = from; at < to; at++)
        if (hasLeft[at] === 0) offsets[count++] = this.#offsets[at] as number;
      return offsets.subarray(0, count);
    };
    for (const { spans, offsets } of found.partitions()) {
      const changed = Float64Array.from(offsets);
      for (const [key, span] of spans) {
        tx.delete(key);
        for (const rest of spansWithout(span, changed)) writeDueSpanRow(tx, partition, rest);
        if (this.#meter.add(0)) yield;
      }
    }
    for (const dropped of this.#newSpans.filter(({ part }) => part.isDropped)) {
      for (const span of this.#newSpansOf(remaining(dropped))) writeDueSpanRow(tx, partition, span);
    }
    const blocks: Omit<DraftedBlock, keyof EventsPart>[] = [];
    for (const drafted of this.#blocks) {
      const { isDropped } = drafted.part;
      blocks.push(...(isDropped ? this.#editBlocks(tx, remaining(drafted)) : [drafted]));
      if (isDropped && this.#meter.add(drafted.block.bytes.length)) yield;
    }
    return {
      partition,
      offsets: remaining({ from: 0, to: hasLeft.length }),
      blocks,
      addedBytes: blocks.reduce((sum, { addedBytes }) => sum + addedBytes, 0),
    };
  }

  #editBlocks(tx: Transaction, offsets: Float64Array): Omit<DraftedBlock, keyof EventsPart>[] {
    const { change, predecessors } = this.#options;
    const { partition } = this;
    const edits: Omit<DraftedBlock, keyof EventsPart>[] = [];
    for (let at = 0; at < offsets.length;) {
      const block = must(findBlock(tx, partition, offsets[at] as number));
      const isChanged = new Uint8Array(block.count);
      for (; (offsets[at] ?? Infinity) < block.endOffset; at++) {
        const offset = offsets[at] as number;
        isChanged[offset - block.firstOffset] = 1;
        predecessors?.addForOperation({ partition, offset }, block);
      }
      const addedBytes = writeEditedBlock(tx, partition, { block, isChanged, change });
      edits.push({ block, isChanged, addedBytes });
    }
    return edits;
  }
}
