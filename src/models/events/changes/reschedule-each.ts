/**
 * Gives many events each its own time in one operation, and rewrites each block and span only once.
 * Events fire, and fired events are published again, in the given order, as with one call for each.
 */
import { must } from "../../../base/assert.ts";
import { forEachInSteps, StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import { staysSuccessor } from "../topics/successors.ts";
import { deleteDueSpan, putDueSpan } from "../topics/due-index.ts";
import type { DueSpan } from "../topics/due-span.ts";
import { editAndStoreBlock } from "../topics/edited-block.ts";
import { appendFiredLog } from "../topics/fired-log.ts";
import { createCancelOrRescheduleEntry } from "../topics/history-entry.ts";
import { putPartitionCheckpoint } from "../topics/partition-checkpoint.ts";
import type { Partition } from "../topics/partition.ts";
import { isUnfinished } from "./event-state.ts";
import { FiredEventEditor } from "./fired-event-editor.ts";
import type { FiredEventEditorHooks } from "./fired-event-editor.ts";
import { editOfPending } from "./pending-event-editor.ts";
import type { EventChange, PendingEventEditorHooks } from "./pending-event-editor.ts";
import { PendingEventSet, spansWithout } from "./pending-event-set.ts";
import type { PartitionEdits } from "./pending-event-set.ts";

/** Each of these may be the event of a run, whose rows then change too. */
const STEP_EVENTS = 64;

type Changed = EventLocation & { readonly hasFired: boolean };

interface Hooks extends PendingEventEditorHooks, FiredEventEditorHooks {
  onChanging(tx: Transaction, events: readonly Changed[], change: EventChange): () => void;
}

export interface NewTimes {
  readonly partition: Partition;
  /** The new time by offset, in the order of the calls. */
  readonly times: ReadonlyMap<number, number>;
}

/**
 * Returns false, and changes nothing, if the events would not fire in the given order, or include a
 * debounced successor.
 */
export function* rescheduleEach(
  tx: Transaction,
  { partition, times }: NewTimes,
  hooks: Hooks,
): Steps<boolean> {
  const now = Math.min(hooks.wallNow(), tx.now);
  const pending = new PendingEventSet(tx);
  const fired = new FiredEventEditor(tx, hooks);
  const changed: Changed[] = [];
  yield* forEachInSteps(Float64Array.from(times.keys()).sort(), (offset) => {
    const location = { partition, offset };
    const hasFired = fired.isKnownAsFired(location) || !pending.add(location);
    if (!hasFired || isUnfinished(fired.add(location)))
      changed.push({ partition, offset, hasFired });
    return 0;
  });
  for (const { spans } of pending.partitions())
    for (const span of spans.values()) if (staysSuccessor(partition, span.due)) return false;
  const due = changed.filter(({ offset }) => must(times.get(offset)) <= now);
  if (due.some(({ hasFired }) => hasFired !== due[0]?.hasFired)) return false;
  // Runs read their new time from their event.
  const change = { kind: "reschedule", at: now } as const;
  const reports: (() => void)[] = [];
  for (let from = 0; from < changed.length; from += STEP_EVENTS) {
    reports.push(hooks.onChanging(tx, changed.slice(from, from + STEP_EVENTS), change));
    yield;
  }
  for (const edits of pending.partitions()) yield* storePending(tx, { edits, times, now }, hooks);
  yield* fired.storeEach(partition, times);
  for (const report of reports) {
    report();
    yield;
  }
  return true;
}

interface PendingTimes extends Pick<NewTimes, "times"> {
  readonly edits: PartitionEdits;
  readonly now: number;
}

function* storePending(tx: Transaction, pending: PendingTimes, hooks: Hooks): Steps<void> {
  const meter = new StepMeter();
  const { edits, times, now } = pending;
  const { partition } = edits;
  const offsets = Float64Array.from(edits.offsets);
  for (const span of edits.spans.values()) {
    deleteDueSpan(tx, partition, span);
    for (const rest of spansWithout(span, offsets)) putDueSpan(tx, partition, rest);
    if (meter.add(0)) yield;
  }
  recordHistory(tx, pending, hooks);
  hooks.onEdited(tx, editOfPending(edits, "reschedule"));
  const changeOf = (offset: number) => {
    const at = must(times.get(offset));
    return { kind: "reschedule", at, due: at <= now ? tx.now : at } as const;
  };
  for (const edit of edits.blocks.values()) {
    editAndStoreBlock(tx, partition, { ...edit, change: changeOf });
    if (meter.add(edit.block.bytes.length)) yield;
  }
  let dueMin = Infinity;
  for (const span of spansInOrder(pending)) {
    if (meter.add(0)) yield;
    if (span.due > now) {
      putDueSpan(tx, partition, span);
      dueMin = Math.min(dueMin, span.due);
      continue;
    }
    const spans = [{ ...span, due: tx.now }];
    const fired = appendFiredLog(tx, partition, { spans, scheduledFrom: span.due });
    tx.onDurable(() => hooks.onFired(partition, fired));
  }
  if (dueMin < Infinity) tx.onApplied(() => hooks.onScheduled(partition, dueMin));
  putPartitionCheckpoint(tx, partition);
}

/** Joins consecutive events that get the same time. */
function spansInOrder({ edits, times }: PendingTimes): DueSpan[] {
  const offsets = new Set(edits.offsets);
  const spans: { due: number; offset: number; count: number }[] = [];
  for (const [offset, due] of times) {
    if (!offsets.has(offset)) continue;
    const last = spans.at(-1);
    if (last?.due === due && last.offset + last.count === offset) last.count++;
    else spans.push({ due, offset, count: 1 });
  }
  return spans;
}

function recordHistory(tx: Transaction, { edits, times }: PendingTimes, { history }: Hooks): void {
  const { topic } = edits.partition;
  for (const { block, isChanged } of edits.blocks.values()) {
    for (let k = isChanged.indexOf(1); k >= 0; k = isChanged.indexOf(1, k + 1)) {
      const note = createCancelOrRescheduleEntry(block.due(k), times.get(block.firstOffset + k));
      if (!history.note(tx, { topic, event: block.event(k), note })) return;
    }
  }
}
