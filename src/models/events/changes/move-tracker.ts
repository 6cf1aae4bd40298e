/**
 * Reports each cancelled, replaced or rescheduled event to the changes that run in several
 * operations on its topic (tracked-change.ts, task-moves.ts). They find events by location or due
 * time, and would otherwise miss an event that moves, or overwrite the effect of a later call.
 */
import type { Transaction } from "../../../shard/transaction.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import type { Partition } from "../topics/partition.ts";
import type { Topic } from "../topics/topic.ts";
import type { EventState } from "./event-state.ts";

/** An event as it was before the edit. */
export interface EditedEvent extends EventLocation {
  readonly bytes: Buffer;
  readonly state: EventState;
  /** The offset of the copy, if the event had fired and was rescheduled. */
  readonly copyOffset?: number | undefined;
}

export type EditKind = "cancel" | "replace" | "reschedule";

export interface EventEdit {
  readonly topic: Partition["topic"];
  readonly kind: EditKind;
  /** It is called only if the topic is observed, after the operation. So it must not read rows. */
  events(): Iterable<EditedEvent>;
}

export interface EditHook {
  onEdited(tx: Transaction, edit: EventEdit): void;
}

/** When the call that makes an edit began, compared with the observer's call. */
export type EditOrder = "earlier" | "own" | "later";

export interface EditContext {
  readonly kind: EditKind;
  readonly order: EditOrder;
  /** Whether an observer makes the edit. It then does not count an event that is taken. */
  readonly isByObserver: boolean;
}

export interface MoveObserver {
  readonly topic: Topic;
  /**
   * Returns true if the observer is a cancel that *takes* the event: in the order of the calls, the
   * event no longer exists for later observers. These get `isTaken`.
   */
  onEdited(event: EditedEvent, context: EditContext, isTaken: boolean): boolean;
}

/** The observer that makes an edit, or else the edit's order for all observers. */
export type EditSource = MoveObserver | Exclude<EditOrder, "own">;

export class MoveTracker {
  /** A set keeps the order of the calls. */
  readonly #observers = new Set<MoveObserver>();

  add(observer: MoveObserver): void {
    this.#observers.add(observer);
  }

  delete(observer: MoveObserver): void {
    this.#observers.delete(observer);
  }

  get observers(): MoveObserver[] {
    return [...this.#observers];
  }

  /** Must be called when the edit is applied. */
  report({ topic, kind, events }: EventEdit, source: EditSource): void {
    if (this.#observers.size === 0) return;
    const observers = this.observers.filter((observer) => observer.topic === topic);
    if (observers.length === 0) return;
    const isByObserver = typeof source !== "string";
    const own = isByObserver ? observers.indexOf(source) : -1;
    const notified = observers.map((observer, at) => {
      const position = at === own ? "own" : at < own ? "later" : "earlier";
      const context: EditContext = { kind, order: isByObserver ? position : source, isByObserver };
      return { observer, context };
    });
    for (const event of events()) {
      let isTaken = false;
      for (const { observer, context } of notified)
        isTaken = observer.onEdited(event, context, isTaken) || isTaken;
    }
  }
}
