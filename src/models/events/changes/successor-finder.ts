/**
 * A change in several operations selects events by location, but an event may move before its turn:
 * a reschedule of a fired event removes it and publishes its *successor* with the same id. The
 * operation that misses the event looks the id up and changes the successor, so the event cannot
 * move again in between. Each selected event has at most one successor, so the change ends however
 * many events are published meanwhile.
 *
 * Several events can have the same id. So an event is not a successor if the search selects it, if
 * it already stands for another event, or if it comes from a later call (tracked-change.ts).
 */
import { asBuffer } from "../../../base/as-buffer.ts";
import { getOrCreate } from "../../../base/maps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { DedupIndex } from "../dedup/dedup.ts";
import { findEventsById } from "../dedup/find-event.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import { RecentBlocks, storedEventIn } from "../topics/lookup.ts";
import type { StoredEventBytes } from "../topics/lookup.ts";
import type { EventSearchRequest } from "./event-search.ts";
import type { TrackedChange } from "./tracked-change.ts";

export interface ChangeSearch {
  readonly wanted: EventSearchRequest;
  /** The snapshot that the search reads. */
  readonly view: ReadView;
  readonly dedup: DedupIndex;
  readonly tracked: TrackedChange;
}

/** It serves one operation, which must look for successors before it writes. */
export class SuccessorFinder {
  /** The id of each selected event that no longer exists, and has no successor. */
  readonly goneIds: string[] = [];
  readonly #tx: Transaction;
  readonly #search: ChangeSearch;
  readonly #blocks = new RecentBlocks();
  readonly #viewBlocks = new RecentBlocks();
  /** The possible successors that this operation has not tried yet, by id. */
  readonly #untried = new Map<string, EventLocation[]>();

  constructor(tx: Transaction, search: ChangeSearch) {
    this.#tx = tx;
    this.#search = search;
  }

  /** Yields the possible successors of a finished event. The caller stops at an unfinished one. */
  *successorsOf(location: EventLocation): Generator<EventLocation, void> {
    // An event that is still stored was acknowledged or is dead.
    const stored = this.#stored(location);
    if (stored?.isRemoved === false) return;
    const id = this.#selectedId(location);
    if (id === undefined) return;
    const untried = getOrCreate(this.#untried, id, () => this.#lookUp(id));
    if (stored === undefined && untried.length === 0) this.goneIds.push(id);
    for (let next = untried.pop(); next !== undefined; next = untried.pop()) yield next;
  }

  /** Returns the id of a selected event, even if the event no longer exists. */
  idOf(location: EventLocation): string | undefined {
    return this.#selectedId(location) ?? idOfStored(this.#stored(location));
  }

  #lookUp(id: string): EventLocation[] {
    const { wanted, dedup, tracked } = this.#search;
    const views = { tip: this.#tx, view: this.#tx, blocks: this.#blocks };
    return findEventsById(views, dedup, { topic: wanted.topic, id }).places.filter(
      (it) => tracked.mayChange(it) && this.#selectedId(it) === undefined && this.#matches(it),
    );
  }

  /** Returns undefined if the search cannot have seen the event. */
  #selectedId({ partition, offset }: EventLocation): string | undefined {
    const { wanted, view } = this.#search;
    return (
      wanted.foundIds?.get(partition)?.get(offset) ??
      idOfStored(storedEventIn(this.#viewBlocks.find(view, partition, offset), offset))
    );
  }

  /** Another event with the same id may have other tags. */
  #matches(location: EventLocation): boolean {
    const { selection } = this.#search.wanted;
    if (selection.kind === "ids") return true;
    const stored = this.#stored(location);
    if (stored?.isRemoved === false)
      return selection.matches(stored.bytes, stored.start, stored.end);
    // Retention leaves the event in the rows of its retries.
    return [...location.partition.positions].some((group) => {
      const event = group.waitingEvent(this.#tx, location.offset)?.event;
      return event !== undefined && selection.matches(asBuffer(event), 0, event.length);
    });
  }

  #stored({ partition, offset }: EventLocation): StoredEventBytes | undefined {
    return storedEventIn(this.#blocks.find(this.#tx, partition, offset), offset);
  }
}

function idOfStored(event: StoredEventBytes | undefined): string | undefined {
  return event?.bytes.toString("utf8", event.idStart, event.idEnd);
}
