/**
 * Cancels and reschedules events that have fired and are not finished, inside one operation. The
 * event is removed from every group, depending on its state there:
 *
 *   waits for a consumer   the event is removed from its block, and the group skips it
 *   waits for a retry      the retry row is deleted as well
 *   is with a consumer     the consumer is notified, and its response is ignored
 *
 * A rescheduled event is published again with its new time. Groups that had already finished the
 * event skip the new copy.
 */
import { must } from "../../../base/assert.ts";
import { StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { EventBlock } from "../topics/block.ts";
import { editAndStoreBlock } from "../topics/edited-block.ts";
import type { EventState } from "./event-state.ts";
import { isUnfinished } from "./event-state.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import { FiredEventStateReader } from "./fired-states.ts";
import type { FiredEvent } from "./fired-states.ts";
import type { BlockEdit } from "./pending-event-set.ts";
import { eventBytesIn } from "./move-tracker.ts";
import type { EditedEvent, EditHook, EventBytes } from "./move-tracker.ts";
import type { Delivery, Group } from "../groups/group.ts";
import { deleteDeadLettersOfChanged } from "../groups/requeued-dead-letters.ts";
import { findBlock } from "../topics/lookup.ts";
import {
  countCancelledInFiredLog,
  putPartitionCheckpoint,
} from "../topics/partition-checkpoint.ts";
import type { GroupPartitionState, WaitingEvent } from "../topics/group-partition-state.ts";
import type { Partition } from "../topics/partition.ts";
import type { ListedEvent } from "../messages/event-list.ts";
import { readScheduleTime, withScheduleTime } from "../messages/schedule-time.ts";
import type { HistoryRecorder } from "../topics/history-entry.ts";
import { createCancelOrRescheduleEntry } from "../topics/history-entry.ts";

/** What rewriting a block counts as in a StepMeter. */
const BLOCK_BYTES = 2048;
/** Rescheduled events are published again in steps of this many. */
export const REPUBLISHED_EVENTS_MAX = 1000;
/** A step that only looks at the state of events in memory takes this many, each counted once per group. */
export const CHECKED_EVENTS_PER_STEP = 4096;

/**
 * Is called for an event that is being cancelled. If its run must keep it, returns the function that
 * stops the run instead.
 */
export type FindRunStop = (
  tx: Transaction,
  event: EventLocation,
  states: FiredEventStateReader,
) => (() => void) | undefined;

export interface FiredEventEditorHooks extends EditHook {
  /** The deliveries that consumers currently hold. */
  readonly open: Iterable<Delivery>;
  groupsOf(partition: Partition): readonly Group[];
  readonly findRunStop: FindRunStop;
  /** Revokes a delivery whose event was cancelled. */
  revoke(delivery: Delivery): void;
  /** Called when the cancellation is durable. `block` is the block from before the change. */
  onCancelled(location: EventLocation, block: EventBlock): void;
  /** See PendingEventEditorHooks.forgetIds(). */
  forgetIds(partition: Partition, edit: BlockEdit): void;
  /** Publishes encoded events without checking for duplicate ids, and returns their offsets. */
  publish(
    tx: Transaction,
    partition: Partition,
    events: readonly (Uint8Array | ListedEvent)[],
  ): number[];
  readonly history: HistoryRecorder;
}

/** A fired event that a draft has looked up. See drafted-fired-events.ts. */
export interface KnownFiredEvent extends FiredEvent {
  /** Whether the draft has removed the event from its block. */
  readonly isDrafted?: boolean;
  /** The event with its new schedule time. */
  readonly copy?: ListedEvent | undefined;
  /** A draft does not determine the state. */
  readonly state?: EventState;
}

/** Unfinished events by partition, in offset order. */
export type KnownFiredEvents = ReadonlyMap<Partition, readonly KnownFiredEvent[]>;

interface EventCopies {
  readonly copies: (Uint8Array | ListedEvent)[];
  /** For each copy, the position of its event among the changes. */
  readonly positions: number[];
  /** The groups that had finished an event, and so must skip its copy at `index`. */
  readonly finished: { group: GroupPartitionState; change: FiredEvent; index: number }[];
}

export class FiredEventEditor {
  readonly #tx: Transaction;
  readonly #hooks: FiredEventEditorHooks;
  readonly #states: FiredEventStateReader;
  /** The events to change, keyed by partition and then by offset. */
  readonly #changes = new Map<Partition, Map<number, KnownFiredEvent>>();
  #known: KnownFiredEvents = new Map();
  #bytes = 0;
  #lastBlock: number | undefined;
  #checksInStep = 0;

  constructor(tx: Transaction, hooks: FiredEventEditorHooks) {
    this.#tx = tx;
    this.#hooks = hooks;
    this.#states = new FiredEventStateReader(tx, hooks.open);
  }

  /** The approximate size of the blocks that will be rewritten. */
  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Adds the event to those that store() will change, unless it is finished. Returns its current
   * state.
   */
  add(location: EventLocation): EventState {
    const change = this.#states.find(location);
    const state = this.#states.combinedState(change);
    if (!isUnfinished(state)) return state;
    let changes = this.#changes.get(location.partition);
    if (changes === undefined) this.#changes.set(location.partition, (changes = new Map()));
    changes.set(location.offset, { ...change, state });
    const { firstOffset, bytes } = change.block ?? {};
    if (firstOffset !== this.#lastBlock) this.#bytes += bytes?.length ?? 0;
    this.#lastBlock = firstOffset;
    return state;
  }

  /** Like add() for a cancel, but returns undefined unless the event's run must keep it. */
  findKept(location: EventLocation): { state: EventState; stopRun: () => void } | undefined {
    const states = this.#states;
    const stopRun = this.#hooks.findRunStop(this.#tx, location, states);
    return stopRun && { state: states.combinedState(states.find(location)), stopRun };
  }

  /** Makes store() change these events too. It must come before add(). */
  setKnown(events: KnownFiredEvents): void {
    this.#known = events;
  }

  /** Returns true if the event is known to have fired, without reading a row. */
  isKnownAsFired(location: EventLocation): boolean {
    return this.#states.hasJustFound(location);
  }

  has({ partition, offset }: EventLocation): boolean {
    if (this.#changes.get(partition)?.has(offset) === true) return true;
    const known = this.#known.get(partition);
    return known !== undefined && includesOffset(known, offset);
  }

  /** Cancels the added events, or reschedules them if `at` is given. */
  *store(at?: number): Steps<void> {
    for (const partition of new Set([...this.#known.keys(), ...this.#changes.keys()])) {
      const known = this.#known.get(partition) ?? [];
      const added = [...(this.#changes.get(partition)?.values() ?? [])];
      const changes =
        added.length === 0 ? known : known.concat(added).sort((a, b) => a.offset - b.offset);
      const publishCopies =
        at === undefined ? undefined : yield* this.#copy(partition, changes, () => at);
      if (at === undefined) yield* this.#report(partition, changes);
      for (const change of changes) if (!this.#recordHistory(change, at)) break;
      yield* this.#cancel(partition, changes);
      if (publishCopies !== undefined) yield* publishCopies;
    }
  }

  /** Reschedules the added events of a partition in the order of `times`, which is keyed by offset. */
  *storeEach(partition: Partition, times: ReadonlyMap<number, number>): Steps<void> {
    const added = this.#changes.get(partition);
    if (added === undefined) return;
    const changes = [...times.keys()].flatMap((offset) => added.get(offset) ?? []);
    const timeOf = ({ offset }: FiredEvent): number => times.get(offset) as number;
    const publishCopies = yield* this.#copy(partition, changes, timeOf);
    for (const change of changes) if (!this.#recordHistory(change, timeOf(change))) break;
    const sorted = changes.toSorted((a, b) => a.offset - b.offset);
    yield* this.#cancel(partition, sorted);
    yield* publishCopies;
  }

  /** Reads the events while they exist, and returns the steps that publish them again. */
  *#copy(
    partition: Partition,
    changes: readonly KnownFiredEvent[],
    timeOf: (event: FiredEvent) => number,
  ): Steps<Steps<void>> {
    const groups = [...partition.positions].filter((group) => !group.ephemeral);
    let part: EventCopies = { copies: [], positions: [], finished: [] };
    const parts = [part];
    for (const [position, change] of changes.entries()) {
      if (part.copies.length === REPUBLISHED_EVENTS_MAX) {
        parts.push((part = { copies: [], positions: [], finished: [] }));
        yield;
      }
      const { copies, positions, finished } = part;
      const copy = change.copy ?? this.#copyOf(change, timeOf(change));
      if (copy === undefined) continue;
      const index = copies.push(copy) - 1;
      positions.push(position);
      // The event is unfinished in at least one group.
      if (groups.length === 1) continue;
      for (const group of groups)
        if (!this.#states.isUnfinishedIn(group, change)) finished.push({ group, change, index });
      if (this.#countChecks(groups.length)) yield;
    }
    const copyOffsets: number[] = [];
    yield* this.#report(partition, changes, copyOffsets);
    return this.#publish(partition, parts, copyOffsets);
  }

  /** Must be called while the events exist. `copyOffsets` may be filled later in the operation. */
  *#report(
    partition: Partition,
    changes: readonly KnownFiredEvent[],
    copyOffsets?: readonly number[],
  ): Steps<void> {
    const groups = [...partition.positions];
    const isRunning = (offset: number): boolean =>
      groups.some((group) => this.#states.holderOf(group, offset)?.isAcknowledged === false);
    const states: EventState[] = [];
    const inRows = new Map<number, EventBytes>();
    for (const change of changes) {
      const event = change.block === undefined ? this.#eventOf(change) : undefined;
      if (event !== undefined)
        inRows.set(change.offset, { bytes: Buffer.from(event), start: 0, end: event.length });
      states.push(change.state ?? (isRunning(change.offset) ? "running" : "ready"));
      if (this.#countChecks(groups.length || 1)) yield;
    }
    function forEach(visit: (event: EditedEvent) => void): void {
      for (const [at, { offset, block }] of changes.entries()) {
        const event = block ? eventBytesIn(block, offset) : inRows.get(offset);
        if (event === undefined) continue;
        const { bytes, start, end } = event;
        const state = must(states[at]);
        visit({ partition, offset, bytes, start, end, state, copyOffset: copyOffsets?.[at] });
      }
    }
    const hasCopies = copyOffsets !== undefined;
    const kind = hasCopies ? "reschedule" : "cancel";
    this.#hooks.onEdited(this.#tx, { topic: partition.topic, kind, hasCopies, forEach });
  }

  *#publish(
    partition: Partition,
    parts: readonly EventCopies[],
    copyOffsets: number[],
  ): Steps<void> {
    for (const { copies, positions, finished } of parts) {
      if (copies.length === 0) return;
      if (parts.length > 1) yield;
      const offsets = this.#hooks.publish(this.#tx, partition, copies);
      for (const [index, at] of positions.entries()) copyOffsets[at] = offsets[index] as number;
      for (const { group, change, index } of finished)
        group.leaveOut(this.#tx, change, offsets[index] as number);
    }
  }

  #copyOf(fired: FiredEvent, at: number): Uint8Array | undefined {
    const stored = this.#storedOf(fired);
    return stored && withScheduleTime(stored.event, at, stored.createdAt);
  }

  #eventOf(fired: FiredEvent): Uint8Array | undefined {
    return this.#storedOf(fired)?.event;
  }

  #storedOf({ partition, offset, block }: FiredEvent): WaitingEvent | undefined {
    if (block !== undefined)
      return { event: block.event(offset - block.firstOffset), createdAt: block.createdAt };
    let row: WaitingEvent | undefined;
    for (const group of partition.positions) {
      if (!group.ephemeral) row ??= group.waitingEvent(this.#tx, offset);
    }
    return row;
  }

  /** Returns false if the history takes no more notes now. */
  #recordHistory(change: FiredEvent, at: number | undefined): boolean {
    const event = this.#eventOf(change);
    if (event === undefined) return true;
    const note = createCancelOrRescheduleEntry(readScheduleTime(event, 0, event.length), at);
    return this.#hooks.history.note(this.#tx, { topic: change.partition.topic, event, note });
  }

  /** `changes` must be in offset order. */
  *#cancel(partition: Partition, changes: readonly KnownFiredEvent[]): Steps<void> {
    const changed = { partition: partition.number, events: changes };
    for (const group of this.#hooks.groupsOf(partition))
      yield* deleteDeadLettersOfChanged(this.#tx, group, changed);
    const revoked: Delivery[] = [];
    const offsets: number[] = [];
    let inLog = 0;
    // A pause removes the positions that this operation has added, and adds them again. An iterator
    // over the set would then visit them twice.
    const groups = [...partition.positions];
    for (let from = 0; from < changes.length; from += CHECKED_EVENTS_PER_STEP) {
      const some = changes.slice(from, from + CHECKED_EVENTS_PER_STEP);
      for (const group of groups) {
        revoked.push(...this.#leaveGroup(group, some));
        if (this.#countChecks(some.length)) yield;
      }
      for (const { isDrafted, offset, span } of some) {
        if (isDrafted !== true) offsets.push(offset);
        if (span !== undefined) inLog++;
      }
    }
    this.#tx.onApplied(() => {
      for (const delivery of revoked) this.#hooks.revoke(delivery);
    });
    const meter = new StepMeter();
    for (let i = 0; i < offsets.length;) {
      i = this.#emptyBlock(partition, offsets, i);
      if (meter.add(BLOCK_BYTES)) yield;
    }
    countCancelledInFiredLog(this.#tx, partition, inLog);
    putPartitionCheckpoint(this.#tx, partition);
  }

  /** Counts checks of an event in a group, and returns whether the step must end. */
  #countChecks(count: number): boolean {
    this.#checksInStep += count;
    if (this.#checksInStep < CHECKED_EVENTS_PER_STEP) return false;
    this.#checksInStep = 0;
    return true;
  }

  /** Removes the events from a group, and returns the deliveries to revoke. */
  #leaveGroup(group: GroupPartitionState, changes: readonly KnownFiredEvent[]): Delivery[] {
    const revoked: Delivery[] = [];
    for (const change of changes) {
      const { partition, offset } = change;
      const holder = this.#states.holderOf(group, offset);
      if (holder === undefined || holder.isAcknowledged) continue;
      const stored = this.#storedOf(change);
      if (stored !== undefined) {
        const { event: bytes, createdAt } = stored;
        holder.keepTags({ bytes, partition: partition.number, offset, createdAt });
      }
      // Revoke only single-event deliveries. A delivery of several events continues, and the
      // changed event is just not delivered again.
      if (holder.events.length === 1) revoked.push(holder);
    }
    group.cancel(this.#tx, changes);
    return revoked;
  }

  /**
   * Removes the changed events from the block that contains `offsets[from]`. Returns the index of
   * the first offset beyond that block.
   */
  #emptyBlock(partition: Partition, offsets: readonly number[], from: number): number {
    const first = offsets[from] as number;
    const block = findBlock(this.#tx, partition, first);
    if (block === undefined) return from + 1;
    const isChanged = new Uint8Array(block.count);
    let end = from;
    for (; (offsets[end] ?? Number.POSITIVE_INFINITY) < block.endOffset; end++) {
      isChanged[(offsets[end] as number) - block.firstOffset] = 1;
    }
    editAndStoreBlock(this.#tx, partition, { block, isChanged, change: { kind: "cancel" } });
    this.#tx.onDurable(() => this.#hooks.forgetIds(partition, { block, isChanged }));
    return end;
  }
}

function includesOffset(ascending: readonly FiredEvent[], offset: number): boolean {
  let low = 0;
  for (let high = ascending.length; low < high;) {
    const middle = (low + high) >>> 1;
    if ((ascending[middle] as FiredEvent).offset < offset) low = middle + 1;
    else high = middle;
  }
  return ascending[low]?.offset === offset;
}
