/**
 * Drafts the part of a large cancel or reschedule that concerns fired events (prepared-change.ts).
 *
 * Consumers keep finishing these events, so each block is a part of the draft that can be dropped
 * by itself. The operation checks the state of each event again, which takes no reads. It drops a
 * block if one of its events has finished, and changes the block's other events itself.
 */
import { encodeKeyU48 } from "../../../base/key.ts";
import { pushToMapList } from "../../../base/maps.ts";
import { forEachInSteps, StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Clock } from "../../../ports/clock.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { DraftPart, WriteDraft } from "../../../shard/write-draft.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import { EventList } from "../messages/event-list.ts";
import type { ListedEvent } from "../messages/event-list.ts";
import { withScheduleTime } from "../messages/schedule-time.ts";
import type { EventBlock } from "../topics/block.ts";
import { findDueSpan } from "../topics/due-index.ts";
import type { FiredSpan } from "../topics/due-span.ts";
import { countRewrittenBlocks, writeEditedBlock } from "../topics/edited-block.ts";
import { findFiredSpan, findFiredSpanNear } from "../topics/fired-search.ts";
import { findBlock, RecentBlocks } from "../topics/lookup.ts";
import type { OffsetSet } from "../topics/offset-set.ts";
import type { Partition } from "../topics/partition.ts";
import { AwaitedEventFinder } from "./awaited-event-finder.ts";
import type { AwaitedEventFinderDependencies } from "./awaited-event-finder.ts";
import type { CheckedEnds, DraftedEnd, DraftEnd } from "./drafted-ends.ts";
import { CHECKED_EVENTS_PER_STEP } from "./fired-event-editor.ts";
import type { FiredEventEditorHooks, KnownFiredEvent } from "./fired-event-editor.ts";
import { FiredEventStateReader } from "./fired-states.ts";
import type { FiredEvent } from "./fired-states.ts";
import type { EventChange } from "./pending-event-editor.ts";

type Dependencies = AwaitedEventFinderDependencies &
  Pick<FiredEventEditorHooks, "onCancelled" | "findRunStop"> & { readonly clock: Clock };

interface DraftedEvent extends KnownFiredEvent {
  readonly block: EventBlock;
  readonly hasFired: true;
  /** It is false if the event was finished. A seek may still make it unfinished. */
  isDrafted: boolean;
  /** It stays true if the block is dropped, because `end` is a part of its own. */
  isEndDrafted: boolean;
  copy: ListedEvent | undefined;
  end: DraftedEnd | undefined;
}

interface DraftedBlock {
  readonly partition: Partition;
  readonly part: DraftPart;
  readonly events: readonly DraftedEvent[];
  readonly addedBytes: number;
}

export interface CheckedFiredEvents {
  /** The unfinished events by partition, in offset order. */
  readonly known: ReadonlyMap<Partition, readonly DraftedEvent[]>;
  /** The events that the operation must look up again. */
  readonly rest: EventLocation[];
  /** Adds an event that was drafted as pending, but no longer is. */
  addLate(location: EventLocation, end: DraftedEnd | undefined): void;
  /** Must be called after the draft was added to the operation. */
  onApplied(): void;
}

export class DraftedFiredEvents {
  readonly #deps: Dependencies;
  readonly #draft: WriteDraft;
  readonly #change: EventChange;
  /** The events that write() has yet to look at. */
  readonly #added = new Map<Partition, OffsetSet>();
  readonly #blocks: DraftedBlock[] = [];
  readonly #rest: EventLocation[] = [];
  readonly #meter = new StepMeter();
  #lastSpan: FiredSpan | undefined;
  /** The rescheduled events of this step, and the list that will hold them. */
  #copies: { readonly list: EventList; readonly events: Uint8Array[] } | undefined;

  constructor(deps: Dependencies, draft: WriteDraft, change: EventChange) {
    this.#deps = deps;
    this.#draft = draft;
    this.#change = change;
  }

  /** Adds a partition's selected events. Those that have not fired are left to the operation. */
  add(partition: Partition, offsets: OffsetSet): void {
    this.#added.set(partition, offsets);
  }

  /** Removes the added events from their blocks. */
  *write(draftEnd: DraftEnd): Steps<void> {
    for (const [partition, offsets] of this.#added) {
      this.#lastSpan = undefined;
      for (let offset = offsets.next(0); offset >= 0;) {
        const block = findBlock(this.#draft, partition, offset);
        if (block === undefined) this.#rest.push({ partition, offset });
        else yield* this.#writeBlock({ partition, block, offsets }, draftEnd);
        offset = offsets.next(block?.endOffset ?? offset + 1);
        if (this.#meter.add(block?.bytes.length ?? 0)) yield this.#endStep();
      }
    }
    this.#endStep();
    this.#added.clear();
  }

  /** Drops the blocks that are outdated. The draft must have seen the operation's earlier writes. */
  *check(
    tx: Transaction,
    states: FiredEventStateReader,
    ends: CheckedEnds,
  ): Steps<CheckedFiredEvents> {
    const meter = new StepMeter();
    const blocks = new RecentBlocks();
    const known = new Map<Partition, DraftedEvent[]>();
    const rest = [...this.#rest];
    const added = new Map<Partition, number>();
    const isKept = this.#keptTest(tx, states);
    let checked = 0;
    for (const { partition, part, events, addedBytes } of this.#blocks) {
      const kept = new Set(events.filter(isKept));
      for (const event of kept) rest.push(event);
      const isSelected = (it: DraftedEvent) =>
        !ends.isSpared(it.end) && !kept.has(it) && states.isUnfinished(it);
      if (!part.isDropped && events.some((it) => it.isDrafted !== isSelected(it)))
        this.#draft.drop(part);
      const unfinished = known.get(partition) ?? [];
      for (const event of events) {
        let isKnown = event.isDrafted && !part.isDropped;
        if (part.isDropped && isSelected(event)) {
          // Another change or retention may have removed the event from its block.
          const block = blocks.find(tx, partition, event.offset);
          isKnown = block?.isGone(event.offset - block.firstOffset) === false;
          event.isDrafted = false;
          if (!isKnown) rest.push(event);
        }
        if (isKnown) unfinished.push(event);
        if (isKnown) ends.keep(event.end);
        else ends.drop(event.end);
      }
      if (unfinished.length > 0) known.set(partition, unfinished);
      if (!part.isDropped) added.set(partition, (added.get(partition) ?? 0) + addedBytes);
      checked += events.length;
      const isFull = part.isDropped && meter.add(events[0]?.block.bytes.length ?? 0);
      if (!isFull && checked < CHECKED_EVENTS_PER_STEP) continue;
      checked = 0;
      yield;
    }
    const unsorted = new Set<Partition>();
    const addLate: CheckedFiredEvents["addLate"] = (location, end) => {
      if (ends.isSpared(end)) return ends.drop(end);
      const found = states.find(location);
      const { partition, offset, block, span } = found;
      const isRemovable = states.isUnfinished(found) && !isKept(location);
      if (block === undefined || span === undefined || !isRemovable) {
        ends.drop(end);
        rest.push(location);
        return;
      }
      ends.keep(end);
      unsorted.add(partition);
      pushToMapList(known, partition, firedEvent({ partition, offset, block, span }, true));
    };
    const onApplied = (): void => {
      for (const partition of unsorted) known.get(partition)?.sort((a, b) => a.offset - b.offset);
      for (const [partition, bytes] of added) countRewrittenBlocks(tx, partition, bytes);
      tx.onDurable(() => void runInSlices(this.#forgetIds(known), this.#deps.clock));
    };
    return { known, rest, addLate, onApplied };
  }

  /** Finds the events that stay with their workers. The operation looks them up again. */
  #keptTest(tx: Transaction, states: FiredEventStateReader): (event: EventLocation) => boolean {
    if (this.#change.kind === "cancel")
      return (event) => this.#deps.findRunStop(tx, event, states) !== undefined;
    const awaited = new AwaitedEventFinder(tx, this.#deps);
    return (event) => awaited.isAwaited(event);
  }

  *#writeBlock(
    { partition, block, offsets }: { partition: Partition; block: EventBlock; offsets: OffsetSet },
    draftEnd: DraftEnd,
  ): Steps<void> {
    const draft = this.#draft;
    const change = this.#change;
    const part = draft.beginPart();
    // A large block takes several steps, and may change before it is written.
    draft.getChecked(partition.blocksPrefix + encodeKeyU48(block.firstOffset));
    const events: DraftedEvent[] = [];
    const isChanged = new Uint8Array(block.count);
    let states = new FiredEventStateReader(draft, this.#deps.open);
    let offset = offsets.next(block.firstOffset);
    for (; offset >= 0 && offset < block.endOffset; offset = offsets.next(offset + 1)) {
      const event = this.#find({ partition, offset }, block);
      if (event === undefined) this.#rest.push({ partition, offset });
      else events.push(event);
      if (event !== undefined && states.isUnfinished(event)) {
        const bytes = block.event(offset - block.firstOffset);
        isChanged[offset - block.firstOffset] = 1;
        event.isDrafted = event.isEndDrafted = true;
        event.end = draftEnd(bytes, event);
        if (change.kind === "reschedule")
          event.copy = this.#list(withScheduleTime(bytes, change.at, block.createdAt));
      }
      if (!this.#meter.add(block.length(offset - block.firstOffset))) continue;
      yield this.#endStep();
      states = new FiredEventStateReader(draft, this.#deps.open);
    }
    draft.resumePart(part);
    const edit = { block, isChanged, change: { kind: "cancel" } } as const;
    const addedBytes = isChanged.includes(1) ? writeEditedBlock(draft, partition, edit) : 0;
    this.#blocks.push({ partition, part, events, addedBytes });
  }

  #list(event: Uint8Array): ListedEvent {
    const { list, events } = (this.#copies ??= { list: new EventList(), events: [] });
    return { list, index: events.push(event) - 1 };
  }

  #endStep(): undefined {
    this.#copies?.list.scanEach(this.#copies.events);
    this.#copies = undefined;
  }

  /** Returns undefined if the event has not fired, or is no longer in its block. */
  #find({ partition, offset }: EventLocation, block: EventBlock): DraftedEvent | undefined {
    const draft = this.#draft;
    const near = this.#lastSpan;
    if (block.isGone(offset - block.firstOffset)) return undefined;
    const key = { due: block.due(offset - block.firstOffset), offset };
    let span = near && findFiredSpanNear(draft, partition, { near, offset });
    if (span === undefined && findDueSpan(draft, partition, key) === undefined)
      span = findFiredSpan(draft, partition, key);
    if (span === undefined) return undefined;
    this.#lastSpan = span;
    return firedEvent({ partition, offset, block, span }, false);
  }

  /** This may come late, because an entry of the dedup index is only a hint. */
  *#forgetIds(known: CheckedFiredEvents["known"]): Steps<void> {
    for (const events of known.values()) {
      yield* forEachInSteps(events, (event) => {
        if (event.isDrafted) this.#deps.onCancelled(event, event.block);
        return 0;
      });
    }
  }
}

function firedEvent(
  { partition, offset, block, span }: Pick<DraftedEvent, keyof FiredEvent>,
  isEndDrafted: boolean,
): DraftedEvent {
  return {
    partition,
    offset,
    block,
    span,
    hasFired: true,
    isDrafted: false,
    isEndDrafted,
    copy: undefined,
    end: undefined,
  };
}
