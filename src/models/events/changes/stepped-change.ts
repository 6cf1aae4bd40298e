/**
 * A large cancel or reschedule whose draft cannot be used, in steps between which a sliced commit
 * can pause. As in one ChangeStep, it finds all events, changes the pending and then the fired
 * ones, and only then reports them to their batches and runs, which may change further events.
 */
import type { Key } from "../../../base/key.ts";
import { getOrCreate } from "../../../base/maps.ts";
import { forEachInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView, Row } from "../../../store/base-tree.ts";
import type { DedupIndex } from "../dedup/dedup.ts";
import { findBlock } from "../topics/lookup.ts";
import { OffsetSet } from "../topics/offset-set.ts";
import type { Partition } from "../topics/partition.ts";
import { ChangeStep } from "./change-step.ts";
import type { StepHooks } from "./change-step.ts";
import type { CheckedFiredEvents } from "./drafted-fired-events.ts";
import { searchEvents } from "./event-search.ts";
import type { EventSearchRequest } from "./event-search.ts";
import type { DueEvents, EventChange } from "./pending-event-editor.ts";

/** A step takes this many events, and the rest of the last one's block. Only tests change this. */
export const steppedChangeLimits = { events: 256 };
const PAGE_ROWS = 256;
/** What finding the state of an event counts as in a StepMeter. */
const LOOKUP_BYTES = 1024;

export interface RemainingEvents extends Pick<CheckedFiredEvents, "known" | "rest"> {
  readonly due: DueEvents;
}

/** Returns the number of changed events. */
export function* changeInSteps(
  tx: Transaction,
  { wanted, change }: { readonly wanted: EventSearchRequest; readonly change: EventChange },
  { dedup, hooks }: { readonly dedup: DedupIndex; readonly hooks: StepHooks },
): Steps<number> {
  const selected = new Map<Partition, OffsetSet>();
  for (const found of searchEvents({ tip: tx, view: withPagedScans(tx) }, dedup, wanted)) {
    if (found === undefined) yield;
    else {
      const offsets = getOrCreate(selected, found.partition, () => new OffsetSet());
      for (const offset of found.offsets) offsets.add(offset, 1);
    }
  }
  const reports: (() => void)[] = [];
  let count = 0;
  for (const [partition, all] of selected) {
    const fired = new OffsetSet();
    for (const offsets of inWholeBlocks(tx, partition, all)) {
      const step = new ChangeStep(tx, change, hooks);
      for (const offset of offsets)
        if (!step.addIfPending({ partition, offset })) fired.add(offset, 1);
      count += (yield* step.storeUnreported(reports)).changed;
      yield;
    }
    for (const offsets of inWholeBlocks(tx, partition, fired)) {
      const step = new ChangeStep(tx, change, hooks);
      step.add({ partition, offsets });
      count += (yield* step.storeUnreported(reports)).changed;
      yield;
    }
  }
  yield* reportEach(reports);
  return count;
}

/** Changes fired events and those that a draft leaves out, and returns their number. */
export function* finishDraftedChange(
  step: ChangeStep,
  { known, rest, due }: RemainingEvents,
): Steps<number> {
  step.addKnown(known);
  yield* forEachInSteps(rest, (location) => {
    step.addEach([location]);
    return LOOKUP_BYTES;
  });
  const reports: (() => void)[] = [];
  const { changed } = yield* step.storeUnreported(reports, due);
  yield* reportEach(reports);
  return changed;
}

function* reportEach(reports: readonly (() => void)[]): Steps<void> {
  for (const report of reports) {
    if (reports.length > 1) yield;
    report();
  }
}

/** Divides the offsets between blocks, because each rewrite counts toward the operation's size. */
function* inWholeBlocks(
  view: ReadView,
  partition: Partition,
  offsets: OffsetSet,
): Generator<number[]> {
  for (let offset = offsets.next(0); offset >= 0;) {
    const part: number[] = [];
    for (let end = Infinity; offset >= 0 && offset < end; offset = offsets.next(offset + 1)) {
      if (part.push(offset) === steppedChangeLimits.events)
        end = findBlock(view, partition, offset)?.endOffset ?? 0;
    }
    yield part;
  }
}

/** The search pauses inside its scans of retries, but an operation cannot pause with an open scan. */
export function withPagedScans(view: ReadView): ReadView {
  return {
    get: (key) => view.get(key),
    range: (start, end, options) =>
      options === undefined ? pagedRows(view, start, end) : view.range(start, end, options),
  };
}

function* pagedRows(view: ReadView, start: Key, end: Key | undefined): Generator<Row> {
  for (let from = start; ;) {
    const scan = view.range(from, end, { limit: PAGE_ROWS });
    const page = Array.from(scan, ([key, value]): Row => [key, Buffer.from(value)]);
    yield* page;
    const last = page[PAGE_ROWS - 1];
    if (last === undefined) return;
    from = `${last[0]}\x00`;
  }
}
