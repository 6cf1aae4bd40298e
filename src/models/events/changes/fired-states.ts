/**
 * The states of fired events: what each group has done with them.
 */
import type { ReadView } from "../../../store/base-tree.ts";
import type { Block } from "../topics/block.ts";
import { findDueSpan } from "../topics/due-index.ts";
import type { EventState } from "./event-state.ts";
import { heaviest } from "./event-state.ts";
import type { Place } from "../dedup/find-event.ts";
import { findFiredSpan, findFiredSpanNear } from "../topics/fired-place.ts";
import type { Delivery } from "../groups/group.ts";
import { findBlock, findStored } from "../topics/lookup.ts";
import type { FiredListener, FiredPlace } from "../topics/fired-listener.ts";
import type { Partition } from "../topics/partition.ts";

export interface FiredEvent extends FiredPlace {
  readonly partition: Partition;
  /** Undefined when at most a retry row is left of the event. */
  readonly block: Block | undefined;
}

/** The state of the event; `open`: the deliveries in progress. */
export function stateAt(view: ReadView, open: Iterable<Delivery>, place: Place): EventState {
  // First, because the search in the fired log is long for an overdue event that is not in it.
  if (isPending(view, place)) return "pending";
  const states = new FiredStates(view, open);
  return states.of(states.find(place));
}

export function isPending(view: ReadView, { partition, offset }: Place): boolean {
  const due = findStored(view, partition, offset)?.due;
  return due !== undefined && findDueSpan(view, partition, { due, offset }) !== undefined;
}

/** Valid within one turn of the event loop; find() only until a block is written. */
export class FiredStates {
  readonly #view: ReadView;
  readonly #open: Iterable<Delivery>;
  /** What has the events that are out, by group and offset; made for the second request. */
  #holders: Map<FiredListener, Map<number, Delivery>> | undefined;
  #holderRequests = 0;
  /** Many events are requested in the order of their offsets. */
  #last: Omit<FiredEvent, "offset"> | undefined;

  /** `open`: the deliveries in progress. */
  constructor(view: ReadView, open: Iterable<Delivery>) {
    this.#view = view;
    this.#open = open;
  }

  /** Reads what is left of the event. */
  find({ partition, offset }: Place): FiredEvent {
    const view = this.#view;
    const last = this.#last?.partition === partition ? this.#last : undefined;
    const block = isIn(last?.block, offset) ? last?.block : findBlock(view, partition, offset);
    const position = offset - (block?.firstOffset ?? 0);
    if (block === undefined || block.isGone(position)) {
      this.#last = { partition, block, span: last?.span };
      return { partition, offset, block: undefined, span: undefined };
    }
    const span =
      (last?.span && findFiredSpanNear(view, partition, { near: last.span, offset })) ??
      findFiredSpan(view, partition, { due: block.due(position), offset });
    this.#last = { partition, block, span };
    return { partition, offset, block, span };
  }

  /** The progress of the groups with it. */
  of(event: FiredEvent): EventState {
    const states: EventState[] = [];
    for (const group of event.partition.positions) {
      if (!group.ephemeral) states.push(this.in(group, event));
    }
    if (states.length === 0 && event.block === undefined) return "acknowledged";
    return heaviest(states);
  }

  /** The progress of this group with it. */
  in(group: FiredListener, event: FiredEvent): EventState {
    const state = group.whereIs(this.#view, event);
    if (state !== "out") return state;
    const holder = this.holderOf(group, event.offset);
    // No consumer has it: it was acknowledged late, and that is being stored.
    if (holder === undefined || holder.isAcknowledged) return "acknowledged";
    if (holder.startedAt !== undefined) return "running";
    return holder.attempt > 1 ? "retrying" : "ready";
  }

  /** The delivery that has the event, if it is out in this group. */
  holderOf(group: FiredListener, offset: number): Delivery | undefined {
    if (this.#holderRequests++ === 0) return findHolder(this.#open, group, offset);
    this.#holders ??= holdersOf(this.#open);
    return this.#holders.get(group)?.get(offset);
  }
}

function isIn(block: Block | undefined, offset: number): boolean {
  return block !== undefined && offset >= block.firstOffset && offset < block.endOffset;
}

/** Like holdersOf(), it takes the last of several. */
function findHolder(open: Iterable<Delivery>, group: FiredListener, offset: number) {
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

function holdersOf(open: Iterable<Delivery>): Map<FiredListener, Map<number, Delivery>> {
  const holders = new Map<FiredListener, Map<number, Delivery>>();
  const add = (group: FiredListener, offset: number, delivery: Delivery): void => {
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
