/**
 * Reports each cancelled, replaced or rescheduled event to the changes that run in several
 * operations on its topic (tracked-change.ts, task-moves.ts). They find events by location or due
 * time, and would otherwise miss an event that moves, or overwrite the effect of a later call.
 */
import { must } from "../../../base/assert.ts";
import { getOrCreate } from "../../../base/maps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import { findEventIdByteRange } from "../messages/stored-event.ts";
import type { EventBlock } from "../topics/block.ts";
import type { Partition } from "../topics/partition.ts";
import type { Topic } from "../topics/topic.ts";
import type { EventState } from "./event-state.ts";

/** An encoded event in its block. A Buffer for each event would slow down a large edit. */
export interface EventBytes {
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
}

export function eventBytesIn(block: EventBlock, offset: number): EventBytes {
  const start = block.start(offset - block.firstOffset);
  return { bytes: block.bytes, start, end: start + block.length(offset - block.firstOffset) };
}

export function idOfEventBytes({ bytes, start, end }: EventBytes): string {
  const id = findEventIdByteRange(bytes, start, end);
  return bytes.toString("utf8", id.start, id.end);
}

/** An event as it was before the edit. */
export interface EditedEvent extends EventLocation, EventBytes {
  readonly state: EventState;
  /** The offset of the copy, if the event had fired and was rescheduled. */
  readonly copyOffset?: number | undefined;
}

export type EditKind = "cancel" | "replace" | "reschedule";

export interface EventEdit {
  readonly topic: Partition["topic"];
  readonly kind: EditKind;
  readonly hasCopies: boolean;
  /** It is called only if the topic is observed, after the operation. So it must not read rows. */
  forEach(visit: (event: EditedEvent) => void): void;
}

export interface EditHook {
  onEdited(tx: Transaction, edit: EventEdit): void;
}

/** When the call that makes an edit began, compared with the observer's call. */
export type EditOrder = "earlier" | "own" | "later";

export interface EditContext {
  readonly kind: EditKind;
  /** Whether the events have a `copyOffset`. */
  readonly hasCopies: boolean;
  readonly order: EditOrder;
  /** Whether an observer makes the edit. It then does not count an event that is taken. */
  readonly isByObserver: boolean;
}

export interface MoveObserver {
  readonly topic: Topic;
  /** If it is set, only the events with these ids are reported. */
  readonly ids?: ReadonlySet<string> | undefined;
  /** Returns true only if onEdited() would change nothing for any event of the edit. */
  ignores(context: EditContext): boolean;
  /**
   * Returns true if the observer is a cancel that *takes* the event: in the order of the calls, the
   * event no longer exists for later observers. These get `isTaken`.
   */
  onEdited(event: EditedEvent, context: EditContext, isTaken: boolean): boolean;
}

/** The observer that makes an edit, or else the edit's order for all observers. */
export type EditSource = MoveObserver | Exclude<EditOrder, "own">;

/** The observers of a topic. Each list is in the order of the calls. */
interface TopicObservers {
  count: number;
  readonly ofAllEvents: MoveObserver[];
  /** Without this index, concurrent changes of different ids would take quadratic time. */
  readonly byId: Map<string, MoveObserver[]>;
}

export class MoveTracker {
  /** The position of each observer in the order of the calls. */
  readonly #positions = new Map<MoveObserver, number>();
  readonly #byTopic = new Map<Partition["topic"], TopicObservers>();
  #lastPosition = 0;

  add(observer: MoveObserver): void {
    this.#positions.set(observer, ++this.#lastPosition);
    const ofTopic = getOrCreate(this.#byTopic, observer.topic, () => {
      return { count: 0, ofAllEvents: [], byId: new Map() };
    });
    ofTopic.count++;
    if (observer.ids === undefined) ofTopic.ofAllEvents.push(observer);
    for (const id of observer.ids ?? []) {
      const others = ofTopic.byId.get(id);
      if (others === undefined) ofTopic.byId.set(id, [observer]);
      else others.push(observer);
    }
  }

  delete(observer: MoveObserver): void {
    if (!this.#positions.delete(observer)) return;
    const ofTopic = must(this.#byTopic.get(observer.topic));
    if (--ofTopic.count === 0) return void this.#byTopic.delete(observer.topic);
    const removeFrom = (list: MoveObserver[]) => list.splice(list.indexOf(observer), 1);
    if (observer.ids === undefined) removeFrom(ofTopic.ofAllEvents);
    for (const id of observer.ids ?? []) {
      const list = must(ofTopic.byId.get(id));
      if (list.length === 1) ofTopic.byId.delete(id);
      else removeFrom(list);
    }
  }

  get observers(): Iterable<MoveObserver> {
    return this.#positions.keys();
  }

  isObserved(topic: Partition["topic"]): boolean {
    return this.#byTopic.has(topic);
  }

  /** Returns the observers that may select the event, in the order of the calls. */
  observersOf(topic: Partition["topic"], event: EventBytes): readonly MoveObserver[] {
    const ofTopic = this.#byTopic.get(topic);
    if (ofTopic === undefined) return [];
    const { ofAllEvents, byId } = ofTopic;
    const ofId = byId.size === 0 ? undefined : byId.get(idOfEventBytes(event));
    if (ofId === undefined || ofAllEvents.length === 0) return ofId ?? ofAllEvents;
    return [...ofAllEvents, ...ofId].sort((a, b) => this.#positionOf(a) - this.#positionOf(b));
  }

  /** Must be called when the edit is applied. */
  report({ topic, kind, hasCopies, forEach }: EventEdit, source: EditSource): void {
    const ofTopic = this.#byTopic.get(topic);
    if (ofTopic === undefined) return;
    const isByObserver = typeof source !== "string";
    const own = isByObserver ? this.#positionOf(source) : 0;
    const orderFor = (observer: MoveObserver): EditOrder => {
      if (!isByObserver) return source;
      if (observer === source) return "own";
      return this.#positionOf(observer) < own ? "later" : "earlier";
    };
    const withContext = (observer: MoveObserver) => {
      return { observer, context: { kind, hasCopies, order: orderFor(observer), isByObserver } };
    };
    const { ofAllEvents, byId } = ofTopic;
    const ofAll = ofAllEvents.map(withContext);
    // If one observer needs the edit, all get it, because an earlier one may take its events.
    if (byId.size === 0 && ofAll.every(({ observer, context }) => observer.ignores(context)))
      return;
    forEach((event) => {
      const observers = byId.size === 0 ? ofAllEvents : this.observersOf(topic, event);
      let isTaken = false;
      for (const { observer, context } of observers === ofAllEvents
        ? ofAll
        : observers.map(withContext))
        isTaken = observer.onEdited(event, context, isTaken) || isTaken;
    });
  }

  #positionOf(observer: MoveObserver): number {
    return must(this.#positions.get(observer));
  }
}
