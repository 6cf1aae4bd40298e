/**
 * Makes a change in several operations act and count as if it had taken effect at its call. Its
 * client may not have awaited it, so later calls must keep their effect. If another call reaches a
 * selected event first:
 *
 *   a replacement                          the change counts the event, and spares the new one
 *   a later reschedule, for a reschedule   the same
 *   any other reschedule                   the change follows the event (successor-finder.ts)
 *   a cancel                               the change does not count the event
 */
import type { EventLocation } from "../dedup/find-event.ts";
import { findEventIdByteRange } from "../messages/stored-event.ts";
import type { Partition } from "../topics/partition.ts";
import type { Topic } from "../topics/topic.ts";
import { EventCountsByState } from "./event-state.ts";
import { LocationSet } from "./location-set.ts";
import type { EditedEvent, EditKind, EditOrder, MoveObserver } from "./move-tracker.ts";
import type { EventChange } from "./pending-event-editor.ts";
import type { EventSelection } from "./select.ts";

export interface TrackedChangeOptions {
  readonly topic: Topic;
  readonly selection: EventSelection;
  readonly change: EventChange;
  /** A run replaces its own events, so its row decides whether the change applies. */
  isRun(id: string): boolean;
}

export class TrackedChange implements MoveObserver {
  readonly topic: Topic;
  /** The events that later calls have reached first, by their former state. */
  readonly overtaken = new EventCountsByState();
  /** For a selection of ids, those of the events that are counted as changed. */
  readonly changedIds = new Set<string>();
  readonly #options: TrackedChangeOptions;
  /** The `nextOffset` of each partition at the call. */
  readonly #ends: ReadonlyMap<Partition, number>;
  readonly #copies = new LocationSet();
  readonly #counted = new LocationSet();

  constructor(options: TrackedChangeOptions) {
    this.#options = options;
    this.topic = options.topic;
    this.#ends = new Map(this.topic.partitions.map((it) => [it, it.nextOffset]));
  }

  /** Returns whether the change is done with the event, and must leave it as it is. */
  isCounted(location: EventLocation): boolean {
    return this.#counted.has(location);
  }

  /** Returns whether the event precedes the call, or is a followed copy, and is not counted yet. */
  mayChange(location: EventLocation): boolean {
    const isOld = location.offset < (this.#ends.get(location.partition) ?? 0);
    return (isOld || this.#copies.has(location)) && !this.isCounted(location);
  }

  /** Returns whether the change is a cancel that would count the event if it were replaced now. */
  willCancel(location: EventLocation, bytes: Buffer): boolean {
    return this.#isCancel && this.mayChange(location) && this.#selects(bytes);
  }

  onEdited(event: EditedEvent, kind: EditKind, order: EditOrder): boolean {
    const { partition, copyOffset, bytes, state } = event;
    if (!this.mayChange(event)) return false;
    const isFollowed = kind === "reschedule" && (this.#isCancel || order === "earlier");
    if (order === "own") this.#count(event);
    else if (isFollowed) {
      if (copyOffset !== undefined) this.#copies.add({ partition, offset: copyOffset });
    } else if (kind !== "cancel" && this.#selects(bytes)) {
      this.#count(event);
      this.overtaken.add(state);
      return this.#isCancel;
    }
    return false;
  }

  get #isCancel(): boolean {
    return this.#options.change.kind === "cancel";
  }

  #count(event: EditedEvent): void {
    this.#counted.add(event);
    if (this.#options.selection.kind === "ids") this.changedIds.add(idOf(event.bytes));
  }

  #selects(bytes: Buffer): boolean {
    const { selection, isRun } = this.#options;
    const isSelected =
      selection.kind === "ids"
        ? selection.ids.has(idOf(bytes))
        : selection.matches(bytes, 0, bytes.length);
    return isSelected && !(this.topic.jobs.hasRunRows === true && isRun(idOf(bytes)));
  }
}

function idOf(event: Buffer): string {
  const { start, end } = findEventIdByteRange(event, 0, event.length);
  return event.toString("utf8", start, end);
}
