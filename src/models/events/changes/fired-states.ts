/** Determines the state of a fired event from the progress of each group. */
import type { ReadView } from "../../../store/base-tree.ts";
import type { EventBlock } from "../topics/block.ts";
import { findDueSpan } from "../topics/due-index.ts";
import type { EventState } from "./event-state.ts";
import { combineGroupStates, isUnfinished } from "./event-state.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import { findFiredSpan, findFiredSpanNear } from "../topics/fired-search.ts";
import type { Delivery } from "../groups/group.ts";
import { findBlock, findStoredEvent } from "../topics/lookup.ts";
import type { GroupPartitionState, FiredEventLocation } from "../topics/group-partition-state.ts";
import type { Partition } from "../topics/partition.ts";

export interface FiredEvent extends FiredEventLocation {
  readonly partition: Partition;
  /** The block that contains the event, or undefined if the event was removed from its block. */
  readonly block: EventBlock | undefined;
}

/** Rows decide only whether an event is dead or acknowledged, and whether it is ready or retrying. */
const noRows: ReadView = { get: () => undefined, range: () => [] };

/** Returns the state of an event. `open` lists the deliveries that consumers currently hold. */
export function eventStateAt(
  view: ReadView,
  open: Iterable<Delivery>,
  location: EventLocation,
): EventState {
  // Check for a pending event first. Otherwise an overdue event that has not fired yet would cause
  // a slow, futile search of the log of fired events.
  if (isPending(view, location)) return "pending";
  const states = new FiredEventStateReader(view, open);
  return states.combinedState(states.find(location));
}

export function isPending(view: ReadView, { partition, offset }: EventLocation): boolean {
  const due = findStoredEvent(view, partition, offset)?.due;
  return due !== undefined && findDueSpan(view, partition, { due, offset }) !== undefined;
}

/**
 * Looks up the states of fired events and caches what it reads. An instance is valid for one tick
 * of the event loop or while its topic is held, and find() must not be called after a block was written.
 */
export class FiredEventStateReader {
  readonly #view: ReadView;
  readonly #open: Iterable<Delivery>;
  /**
   * The delivery in progress for each event, by group and offset. For the first event, holderOf()
   * scans the deliveries instead, and for the second it builds this map.
   */
  #holders: Map<GroupPartitionState, Map<number, Delivery>> | undefined;
  #scanned:
    | { group: GroupPartitionState; offset: number; holder: Delivery | undefined }
    | undefined;
  /**
   * The block and the entry in the log of fired events that the previous find() in each partition
   * read. Lookups often come in offset order, so the next one can reuse them.
   */
  readonly #last = new Map<Partition, Pick<FiredEvent, "block" | "span">>();

  /** `open` lists the deliveries that consumers currently hold. */
  constructor(view: ReadView, open: Iterable<Delivery>) {
    this.#view = view;
    this.#open = open;
  }

  /** Reads the event's block and its entry in the log of fired events, if they still exist. */
  find({ partition, offset }: EventLocation): FiredEvent {
    const view = this.#view;
    const last = this.#last.get(partition);
    const block = isIn(last?.block, offset) ? last?.block : findBlock(view, partition, offset);
    const position = offset - (block?.firstOffset ?? 0);
    if (block === undefined || block.isGone(position)) {
      this.#last.set(partition, { block, span: last?.span });
      return { partition, offset, block: undefined, span: undefined };
    }
    const span =
      (last?.span && findFiredSpanNear(view, partition, { near: last.span, offset })) ??
      findFiredSpan(view, partition, { due: block.due(position), offset });
    this.#last.set(partition, { block, span });
    return { partition, offset, block, span };
  }

  /** Returns true if the previous find() has shown that this event has fired too. */
  hasJustFound({ partition, offset }: EventLocation): boolean {
    const span = this.#last.get(partition)?.span;
    return span !== undefined && offset >= span.offset && offset < span.offset + span.count;
  }

  /** Returns the event's combined state across all consumer groups except ephemeral ones. */
  combinedState(event: FiredEvent): EventState {
    const states: EventState[] = [];
    for (const group of event.partition.positions) {
      if (!group.ephemeral) states.push(this.stateInGroup(group, event));
    }
    if (states.length === 0 && event.block === undefined) return "acknowledged";
    return combineGroupStates(states);
  }

  /** Returns whether combinedState() is an unfinished state, without reading a row. */
  isUnfinished(event: FiredEvent): boolean {
    let hasGroup = false;
    for (const group of event.partition.positions) {
      if (group.ephemeral) continue;
      if (this.isUnfinishedIn(group, event)) return true;
      hasGroup = true;
    }
    return !hasGroup && event.block !== undefined;
  }

  isUnfinishedIn(group: GroupPartitionState, event: FiredEvent): boolean {
    return isUnfinished(this.stateInGroup(group, event, noRows));
  }

  /** Returns the event's state in one group. */
  stateInGroup(group: GroupPartitionState, event: FiredEvent, view = this.#view): EventState {
    const state = group.whereIs(view, event);
    if (state !== "out") return state;
    const holder = this.holderOf(group, event.offset);
    // The group counts the event as delivered. If no consumer has it any more, an acknowledgement
    // that arrived late is being stored, so report it as acknowledged.
    if (holder === undefined || holder.isAcknowledged) return "acknowledged";
    if (holder.startedAt !== undefined) return "running";
    return holder.attempt > 1 ? "retrying" : "ready";
  }

  /** Whether a consumer has the event, and has not acknowledged it. */
  isHeld({ partition, offset }: EventLocation): boolean {
    for (const group of partition.positions)
      if (this.holderOf(group, offset)?.isAcknowledged === false) return true;
    return false;
  }

  /** Returns the group's delivery in progress that contains the event, if there is one. */
  holderOf(group: GroupPartitionState, offset: number): Delivery | undefined {
    this.#scanned ??= { group, offset, holder: findHolder(this.#open, group, offset) };
    if (this.#scanned.group === group && this.#scanned.offset === offset)
      return this.#scanned.holder;
    this.#holders ??= holdersOf(this.#open);
    return this.#holders.get(group)?.get(offset);
  }
}

function isIn(block: EventBlock | undefined, offset: number): boolean {
  return block !== undefined && offset >= block.firstOffset && offset < block.endOffset;
}

/** Finds the delivery that contains an event. As in holdersOf(), the last match wins. */
function findHolder(open: Iterable<Delivery>, group: GroupPartitionState, offset: number) {
  let holder: Delivery | undefined;
  for (const delivery of open) {
    for (const { at, retry } of delivery.retries) {
      if (at === group && retry.offset === offset) holder = delivery;
    }
    for (const { at, span } of delivery.spans) {
      const position = offset - span.offset;
      if (at === group && position >= 0 && position < span.count) holder = delivery;
    }
  }
  return holder;
}

function holdersOf(open: Iterable<Delivery>): Map<GroupPartitionState, Map<number, Delivery>> {
  const holders = new Map<GroupPartitionState, Map<number, Delivery>>();
  const add = (group: GroupPartitionState, offset: number, delivery: Delivery): void => {
    let byOffset = holders.get(group);
    if (byOffset === undefined) holders.set(group, (byOffset = new Map()));
    byOffset.set(offset, delivery);
  };
  for (const delivery of open) {
    for (const { at, retry } of delivery.retries) add(at, retry.offset, delivery);
    for (const { at, span } of delivery.spans) {
      for (let k = 0; k < span.count; k++) add(at, span.offset + k, delivery);
    }
  }
  return holders;
}
