/**
 * Makes a change in several operations act and count as if it had taken effect at its call. Its
 * client may not have awaited it, so later calls must keep their effect. If another call reaches a
 * selected event first:
 *
 *   an earlier reschedule         the change follows the event (successor-finder.ts)
 *   an earlier cancel             the change does not count the event
 *   a later call                  the change counts the event, and leaves it as it is
 *   but a later reschedule        cannot save the event from a cancel, which follows it
 *
 * A later change in several operations does not count the events that a running cancel selects.
 */
import { CronosError } from "../../../base/errors.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import type { Partition } from "../topics/partition.ts";
import type { Topic } from "../topics/topic.ts";
import { EventCountsByState } from "./event-state.ts";
import { LocationSet } from "./location-set.ts";
import { idOfEventBytes } from "./move-tracker.ts";
import type { EditContext, EditedEvent, EventBytes, MoveObserver } from "./move-tracker.ts";
import type { EventChange } from "./pending-event-editor.ts";
import type { EventSelection } from "./select.ts";

/** The tracker indexes so many ids in about 10 ms. A change of more ids examines every edit. */
const INDEXED_IDS_MAX = 10_000;

export interface TrackedChangeOptions {
  readonly topic: Topic;
  readonly selection: EventSelection;
  readonly change: EventChange;
  /** A run replaces its own events, so its row decides whether the change applies. */
  isRun(id: string): boolean;
}

export class TrackedChange implements MoveObserver {
  readonly topic: Topic;
  readonly ids: ReadonlySet<string> | undefined;
  /** The events that later calls have reached first, by their former state. */
  readonly overtaken = new EventCountsByState();
  /** The events that this change has reached before an earlier cancel, which counts them. */
  readonly taken = new EventCountsByState();
  /** For a selection of ids, whether the change counts an event, for each id that it is done with. */
  readonly #isChangedById = new Map<string, boolean>();
  readonly #options: TrackedChangeOptions;
  /** The `nextOffset` of each partition at the call. */
  readonly #ends: ReadonlyMap<Partition, number>;
  readonly #copies = new LocationSet();
  readonly #done = new LocationSet();
  #hasLostWrites = false;

  constructor(options: TrackedChangeOptions) {
    this.#options = options;
    this.topic = options.topic;
    const { selection } = options;
    const isIndexed = selection.kind === "ids" && selection.ids.size <= INDEXED_IDS_MAX;
    this.ids = isIndexed ? selection.ids : undefined;
    this.#ends = new Map(this.topic.partitions.map((it) => [it, it.nextOffset]));
  }

  onRolledBack(): void {
    this.#hasLostWrites = true;
  }

  /** After a rollback, other events get the selected offsets, and counted edits may be undone. */
  checkValid(): void {
    if (!this.#hasLostWrites) return;
    const text = `Events of topic ${this.topic.name} cannot be changed: a write has failed meanwhile`;
    throw new CronosError("UNAVAILABLE", text);
  }

  /** Returns whether the change is done with the event, and must leave it as it is. */
  isDone(location: EventLocation): boolean {
    return this.#done.has(location);
  }

  /** Returns whether the event precedes the call, or is a followed copy, and is not done yet. */
  mayChange(location: EventLocation): boolean {
    const isOld = location.offset < (this.#ends.get(location.partition) ?? 0);
    return (isOld || this.#copies.has(location)) && !this.isDone(location);
  }

  /** Returns whether the change is a cancel that would count the event if it were replaced now. */
  willCancel(location: EventLocation, event: EventBytes): boolean {
    return this.#isCancel && this.mayChange(location) && this.#selects(event);
  }

  /** Returns the number of unknown ids, given those for which the change has found no event. */
  countUnknown(notFound: ReadonlySet<string>): number {
    let count = 0;
    for (const id of notFound) if (!this.#isChangedById.has(id)) count++;
    for (const isChanged of this.#isChangedById.values()) if (!isChanged) count++;
    return count;
  }

  ignores(context: EditContext): boolean {
    if (context.order === "own") return false;
    return this.#follows(context) ? !context.hasCopies : this.#loses(context);
  }

  onEdited(event: EditedEvent, context: EditContext, isTaken: boolean): boolean {
    const { partition, copyOffset, state } = event;
    const { order } = context;
    if (!this.mayChange(event)) return false;
    if (order === "own") {
      this.#finish(event, !isTaken);
      if (isTaken) this.taken.add(state);
      return false;
    }
    if (this.#follows(context)) {
      if (copyOffset !== undefined) this.#copies.add({ partition, offset: copyOffset });
      return order === "later" && this.#selects(event);
    }
    if (this.#loses(context) || !this.#selects(event)) return false;
    this.#finish(event, !isTaken);
    if (!isTaken) this.overtaken.add(state);
    return this.#isCancel;
  }

  #follows({ kind, order }: EditContext): boolean {
    return kind === "reschedule" && (this.#isCancel || order === "earlier");
  }

  /** A cancel in one operation counts its events itself, and no event is cancelled twice. */
  #loses({ kind, order, isByObserver }: EditContext): boolean {
    return kind === "cancel" && (order === "earlier" || (this.#isCancel && !isByObserver));
  }

  get #isCancel(): boolean {
    return this.#options.change.kind === "cancel";
  }

  #finish(event: EditedEvent, isChanged: boolean): void {
    this.#done.add(event);
    if (this.#options.selection.kind !== "ids") return;
    const id = idOfEventBytes(event);
    this.#isChangedById.set(id, isChanged || this.#isChangedById.get(id) === true);
  }

  #selects(event: EventBytes): boolean {
    const { selection, isRun } = this.#options;
    const isSelected =
      selection.kind === "ids"
        ? selection.ids.has(idOfEventBytes(event))
        : selection.matches(event.bytes, event.start, event.end);
    return isSelected && !(this.topic.jobs.hasRunRows === true && isRun(idOfEventBytes(event)));
  }
}
