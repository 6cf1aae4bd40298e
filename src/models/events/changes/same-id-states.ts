/**
 * Reads the states of the events that share an id. An id that is replaced again and again has many
 * finished events, and searching the fired log for each would cost far more than the publish itself.
 */
import { getOrCreate } from "../../../base/maps.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import type { Delivery } from "../groups/group.ts";
import type { FiredSpan } from "../topics/due-span.ts";
import { readFiredLog } from "../topics/fired-log.ts";
import type { Partition } from "../topics/partition.ts";
import { isUnfinished } from "./event-state.ts";
import type { EventState } from "./event-state.ts";
import { FiredEventStateReader, isPending } from "./fired-states.ts";

/** A debounced id often has a running and a waiting event. Filtering them would only add reads. */
export const UNFILTERED_EVENTS_MAX = 2;
/** Reading the end of the fired log up to this length is faster than a few searches. */
const TAIL_EVENTS_MAX = 256;

/** It is valid until an event is changed. */
export class SameIdStateReader {
  readonly #view: ReadView;
  readonly #states: FiredEventStateReader;
  readonly #tails = new Map<Partition, readonly FiredSpan[] | "long">();

  constructor(view: ReadView, open: Iterable<Delivery>) {
    this.#view = view;
    this.#states = new FiredEventStateReader(view, open);
  }

  /** Leaves out finished events, unless there are only a few events. */
  mayBeUnfinished(locations: readonly EventLocation[]): readonly EventLocation[] {
    if (locations.length <= UNFILTERED_EVENTS_MAX) return locations;
    return locations.filter((location) => isUnfinished(this.stateOf(location)));
  }

  /** Has the result of eventStateAt(). */
  stateOf(location: EventLocation): EventState {
    if (this.#isDeadInAllGroups(location)) return "dead";
    if (isPending(this.#view, location)) return "pending";
    const { partition, offset } = location;
    const tail = getOrCreate(this.#tails, partition, () => this.#readTail(partition));
    const mayBeQueued =
      tail === "long" ||
      tail.some((span) => offset >= span.offset && offset < span.offset + span.count);
    // Before a group's position, only its rows decide, as for an event that retention has removed.
    const event = mayBeQueued
      ? this.#states.find(location)
      : { partition, offset, block: undefined, span: undefined };
    return this.#states.combinedState(event);
  }

  #isDeadInAllGroups({ partition, offset }: EventLocation): boolean {
    const groups = storedGroupsOf(partition);
    return groups.length > 0 && groups.every((group) => group.isCertainlyDead(this.#view, offset));
  }

  /** Reads the fired log from the position of the slowest group. */
  #readTail(partition: Partition): readonly FiredSpan[] | "long" {
    const groups = storedGroupsOf(partition);
    const to = partition.nextSequence;
    const from = groups.reduce((min, group) => Math.min(min, group.settledSequence), to);
    if (groups.length === 0 || to - from > TAIL_EVENTS_MAX) return "long";
    return readFiredLog(this.#view, partition, { from, to, eventsMax: TAIL_EVENTS_MAX });
  }
}

function storedGroupsOf({ positions }: Partition) {
  return [...positions].filter(({ ephemeral }) => !ephemeral);
}
