/**
 * Cancels and reschedules pending events inside one operation.
 *
 *   cancel      the event's length becomes 0; its offset is not reused
 *   reschedule  a new schedule_ts is appended to the event, which gets a new span; if the new
 *               time has already come, the event goes straight to the fired log
 *
 * A debounced successor gets only a new real due time, and keeps waiting (publish/debounce.ts).
 *
 * Other events in the same blocks may have fired; they are not changed here.
 */
import { forEachInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import {
  staysSuccessor,
  WAITING_REPLACEMENT_DUE_TIME,
  withIntendedTime,
} from "../topics/successors.ts";
import type { EventBlock } from "../topics/block.ts";
import { deleteDueSpan, putDueSpan } from "../topics/due-index.ts";
import type { BlockChange } from "../topics/edited-block.ts";
import { editAndStoreBlock } from "../topics/edited-block.ts";
import { appendFiredLog } from "../topics/fired-log.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import { eventIdOf } from "../messages/stored-event.ts";
import { putPartitionCheckpoint } from "../topics/partition-checkpoint.ts";
import type { Partition } from "../topics/partition.ts";
import type { DueSpan, FiredSpan } from "../topics/due-span.ts";
import type { HistoryRecorder } from "../topics/history-entry.ts";
import { createCancelOrRescheduleEntry } from "../topics/history-entry.ts";
import { eventBytesIn } from "./move-tracker.ts";
import type { EditedEvent, EditHook, EventEdit } from "./move-tracker.ts";
import { PendingEventSet, spansOfOffsets, spansWithout } from "./pending-event-set.ts";
import type { BlockEdit, PartitionEdits } from "./pending-event-set.ts";

export type EventChange =
  | {
      readonly kind: "cancel";
      /** Whether an event counts as finished once its job has ended. Drafts do not support it. */
      readonly unlessEnded?: boolean;
    }
  | {
      readonly kind: "reschedule";
      readonly at: number;
      /** Whether debounced successors stop waiting for their predecessors. */
      readonly isRelease?: true;
    };

/** The callbacks that connect `PendingEventEditor` to the rest of the events model. */
export interface PendingEventEditorHooks extends EditHook {
  /** Returns the wall-clock time in Unix milliseconds. */
  wallNow(): number;
  /**
   * Called after events were rescheduled to the future time `due`, so that a timer can be set to
   * fire them.
   */
  onScheduled(partition: Partition, due: number): void;
  /** Called after a reschedule has left an event at the placeholder time of successors. */
  onStillWaiting(partition: Partition, id: string): void;
  /** Called when events that fired immediately have become durable. */
  onFired(partition: Partition, spans: readonly FiredSpan[]): void;
  /** Called when the cancellation is durable. `block` is the block from before the change. */
  onCancelled(place: EventLocation, block: EventBlock): void;
  /** Calls onCancelled() for the edit's events. After many others in this turn, it does so later. */
  forgetIds(partition: Partition, edit: BlockEdit): void;
  /** Adds the events that the operation has cancelled to the metrics, if it becomes durable. */
  reportCancelCount(tx: Transaction, count: number): void;
  readonly history: HistoryRecorder;
}

/** Events that are rescheduled to a time that has come, and have yet to be fired, by partition. */
export type DueEvents = ReadonlyMap<Partition, readonly DueSpan[]>;

interface EditedBlocks {
  readonly partition: Partition;
  readonly blocks: { values(): Iterable<BlockEdit> };
}

export class PendingEventEditor {
  readonly #tx: Transaction;
  readonly #change: EventChange;
  readonly #hooks: PendingEventEditorHooks;
  readonly #events: PendingEventSet;
  /** Whether the events are rescheduled to a time that has already come. */
  readonly #isDue: boolean;

  constructor(tx: Transaction, change: EventChange, hooks: PendingEventEditorHooks) {
    this.#tx = tx;
    this.#change = change;
    this.#hooks = hooks;
    this.#events = new PendingEventSet(tx);
    this.#isDue = change.kind === "reschedule" && change.at <= Math.min(hooks.wallNow(), tx.now);
  }

  /** The total size of the blocks that will be rewritten. */
  get bytes(): number {
    return this.#events.bytes;
  }

  /**
   * If the event is pending, adds it to the events to change and returns true. Nothing is written
   * until store().
   */
  add(location: EventLocation): boolean {
    return this.#events.add(location);
  }

  /**
   * Writes all collected changes and returns the number of changed events. The events that a draft
   * has made due fire together with these, because an ordered group needs them in publish order.
   */
  *store(drafted?: DueEvents): Steps<number> {
    const tx = this.#tx;
    const change = blockChangeOf(this.#change, this.#isDue ? tx.now : 0);
    const due = new Map(drafted);
    let count = 0;
    for (const edits of this.#events.partitions()) {
      const spans = (yield* this.#storePartition(edits, change)).concat(
        due.get(edits.partition) ?? [],
      );
      due.set(
        edits.partition,
        spans.sort((a, b) => a.offset - b.offset),
      );
      count += edits.offsets.length;
    }
    for (const [partition, spans] of [...due].sort(([a], [b]) => a.number - b.number)) {
      if (change.kind === "reschedule" && spans.length > 0) {
        const fired = appendFiredLog(tx, partition, { spans, scheduledFrom: change.at });
        tx.onDurable(() => this.#hooks.onFired(partition, fired));
      }
      putPartitionCheckpoint(tx, partition);
    }
    return count;
  }

  /** Returns the events that must fire now. */
  *#storePartition(edits: PartitionEdits, change: BlockChange): Steps<DueSpan[]> {
    const tx = this.#tx;
    const hooks = this.#hooks;
    const { partition } = edits;
    const offsets = Float64Array.from(edits.offsets).sort();
    for (const span of edits.spans.values()) {
      deleteDueSpan(tx, partition, span);
      for (const rest of spansWithout(span, offsets)) putDueSpan(tx, partition, rest);
    }
    recordChangeHistory(tx, edits, { change, history: hooks.history });
    hooks.onEdited(tx, editOfPending(edits, change.kind));
    const waiting = this.#findWaiting(edits, offsets);
    const changes = waiting.size === 0 ? change : changesWithWaiting(change, waiting);
    yield* forEachInSteps(edits.blocks.values(), (edit) => {
      editAndStoreBlock(tx, partition, { ...edit, change: changes });
      return edit.block.bytes.length;
    });
    if (change.kind === "cancel") {
      countCancelled(tx, partition, offsets.length);
      tx.onDurable(() => {
        for (const edit of edits.blocks.values()) hooks.forgetIds(partition, edit);
      });
    } else {
      for (const span of spansOfOffsets(Float64Array.from(waiting), WAITING_REPLACEMENT_DUE_TIME))
        putDueSpan(tx, partition, span);
      if (waiting.size > 0) tx.onApplied(() => reportStillWaiting(edits, waiting, hooks));
      const moved = waiting.size === 0 ? offsets : offsets.filter((it) => !waiting.has(it));
      const spans = spansOfOffsets(moved, change.due);
      if (this.#isDue) return spans;
      for (const span of spans) putDueSpan(tx, partition, span);
      tx.onApplied(() => hooks.onScheduled(partition, change.due));
    }
    return [];
  }

  /** Returns those of the ascending `offsets` that are rescheduled but remain successors. */
  #findWaiting({ partition, spans }: PartitionEdits, offsets: Float64Array): Set<number> {
    const change = this.#change;
    if (change.kind === "cancel" || change.isRelease === true) return new Set();
    const successors = new Set<number>();
    for (const { due, offset, count } of spans.values()) {
      if (staysSuccessor(partition, due))
        for (let k = 0; k < count; k++) successors.add(offset + k);
    }
    return successors.size === 0 ? successors : new Set(offsets.filter((it) => successors.has(it)));
  }
}

function changesWithWaiting(change: BlockChange, waiting: ReadonlySet<number>) {
  const ofWaiting = { ...change, due: WAITING_REPLACEMENT_DUE_TIME, withTime: withIntendedTime };
  return (offset: number): BlockChange => (waiting.has(offset) ? ofWaiting : change);
}

/** A program may have given that time to an ordinary event, which no running event would release. */
function reportStillWaiting(
  { partition, blocks }: EditedBlocks,
  waiting: ReadonlySet<number>,
  hooks: PendingEventEditorHooks,
): void {
  for (const { block, isChanged } of blocks.values()) {
    for (let k = isChanged.indexOf(1); k >= 0; k = isChanged.indexOf(1, k + 1)) {
      if (waiting.has(block.firstOffset + k))
        hooks.onStillWaiting(partition, eventIdOf(block.event(k)));
    }
  }
}

/** Rescheduled events are due at their new time, but not before `dueMin`. */
export function blockChangeOf(change: EventChange, dueMin: number): BlockChange {
  return change.kind === "cancel" ? change : { ...change, due: Math.max(change.at, dueMin) };
}

export function recordChangeHistory(
  tx: Transaction,
  { partition: { topic }, blocks }: EditedBlocks,
  { change, history }: { readonly change: EventChange; readonly history: HistoryRecorder },
): void {
  const at = change.kind === "cancel" ? undefined : change.at;
  for (const { block, isChanged } of blocks.values()) {
    for (let k = isChanged.indexOf(1); k >= 0; k = isChanged.indexOf(1, k + 1)) {
      const note = createCancelOrRescheduleEntry(block.due(k), at);
      if (!history.note(tx, { topic, event: block.event(k), note })) return;
    }
  }
}

export function editOfPending(
  { partition, blocks }: EditedBlocks,
  kind: EventChange["kind"],
): EventEdit {
  function forEach(visit: (event: EditedEvent) => void): void {
    for (const { block, isChanged } of blocks.values()) {
      for (let k = isChanged.indexOf(1); k >= 0; k = isChanged.indexOf(1, k + 1)) {
        const offset = block.firstOffset + k;
        const { bytes, start, end } = eventBytesIn(block, offset);
        visit({ partition, offset, bytes, start, end, state: "pending", copyOffset: undefined });
      }
    }
  }
  return { topic: partition.topic, kind, hasCopies: false, forEach };
}

export function countCancelled(tx: Transaction, partition: Partition, count: number): void {
  partition.cancelled += count;
  tx.onUndone(
    () => (partition.cancelled -= count),
    () => (partition.cancelled += count),
  );
}

export function reportCancelled(
  partition: Partition,
  { block, isChanged }: BlockEdit,
  hooks: Pick<PendingEventEditorHooks, "onCancelled">,
): void {
  for (let k = isChanged.indexOf(1); k >= 0; k = isChanged.indexOf(1, k + 1))
    hooks.onCancelled({ partition, offset: block.firstOffset + k }, block);
}
