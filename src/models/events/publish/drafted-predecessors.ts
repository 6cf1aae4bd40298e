/** The pending events that a draft cancels ahead of a debounced publish, which needs their times. */
import { must } from "../../../base/assert.ts";
import { pushToMapList } from "../../../base/maps.ts";
import type { DraftPart } from "../../../shard/write-draft.ts";
import type { PredecessorCollector } from "../changes/drafted-pending-events.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import { eventIdOf } from "../messages/stored-event.ts";
import { predecessorOf } from "./debounce.ts";
import type { DraftedPredecessors, UnfinishedSameIdEvent } from "./debounce.ts";
import type { EventBlock } from "../topics/block.ts";
import { storedEventIn } from "../topics/lookup.ts";

interface Entry {
  readonly event: UnfinishedSameIdEvent;
  readonly part: DraftPart | undefined;
}

export class DraftedPredecessorIndex implements DraftedPredecessors, PredecessorCollector {
  readonly #drafted = new Map<string, Entry[]>();
  /** The events of dropped blocks, as the running operation has read them. */
  readonly #rewritten = new Map<string, Entry[]>();

  add(location: EventLocation, block: EventBlock, part: DraftPart): void {
    pushToMapList(this.#drafted, idAt(location, block), entryOf(location, block, part));
  }

  beginOperation(): void {
    this.#rewritten.clear();
  }

  addForOperation(location: EventLocation, block: EventBlock): void {
    pushToMapList(this.#rewritten, idAt(location, block), entryOf(location, block));
  }

  get(id: string): UnfinishedSameIdEvent[] {
    const events: UnfinishedSameIdEvent[] = [];
    for (const { event, part } of this.#drafted.get(id) ?? [])
      if (part?.isDropped === false) events.push(event);
    const rewritten = this.#rewritten.get(id);
    if (rewritten === undefined) return events;
    events.push(...rewritten.map(({ event }) => event));
    return events.sort((a, b) => a.partition.number - b.partition.number || a.offset - b.offset);
  }
}

function idAt({ offset }: EventLocation, block: EventBlock): string {
  return eventIdOf(block.event(offset - block.firstOffset));
}

function entryOf(location: EventLocation, block: EventBlock, part?: DraftPart): Entry {
  return { event: predecessorOf(location, must(storedEventIn(block, location.offset))), part };
}
