/**
 * Lists pending events in the order of (due time, partition, offset), page by page. A page is read
 * in slices, one per tick of the event loop, so that a long page does not block other requests.
 */
import type { ReadView } from "../../../store/base-tree.ts";
import type { EventLoopYield, LongReadRunner } from "../topics/long-reads.ts";
import { RecentBlocks } from "../topics/lookup.ts";
import { mergeDueIndexes } from "./pending-merge.ts";
import type { DueOrderPosition } from "./pending-merge.ts";
import { PageByteBudget, estimateEventResponseBytes } from "../topics/page-size.ts";
import type { Partition } from "../topics/partition.ts";
import type { DecodedEvent } from "../messages/stored-event.ts";
import { decodeEvent } from "../messages/stored-event.ts";
import type { EventBlock } from "../topics/block.ts";
import type { Topic } from "../topics/topic.ts";

/** The maximum number of events read in one tick of the event loop. */
const SLICE_EVENTS = 512;

export interface PendingPage {
  readonly items: readonly DecodedEvent[];
  /** The position of the last item, or undefined if this is the last page. */
  readonly next: DueOrderPosition | undefined;
}

export interface PendingRange {
  readonly after: DueOrderPosition;
  /** The exclusive upper bound of the due times. */
  readonly to: number;
  readonly limit: number;
}

/** Returns a page of the topic's durable pending events that follow `range.after`. */
export async function listPending(
  reads: LongReadRunner,
  topic: Topic,
  range: PendingRange,
): Promise<PendingPage> {
  return reads.run(async (view, pause) => {
    const reader = new PageReader(topic, range);
    for (;;) {
      await reader.readSlice(view, pause);
      if (reader.isDone) return reader.page();
      await pause();
    }
  });
}

class PageReader {
  readonly #topic: Topic;
  readonly #range: PendingRange;
  readonly #items: DecodedEvent[] = [];
  #position: DueOrderPosition;
  readonly #budget = new PageByteBudget();
  #isFull = false;
  #isAtEnd = false;

  constructor(topic: Topic, range: PendingRange) {
    this.#topic = topic;
    this.#range = range;
    this.#position = range.after;
  }

  get isDone(): boolean {
    return this.#isAtEnd || this.#isFull;
  }

  page(): PendingPage {
    return { items: this.#items, next: this.#isAtEnd ? undefined : this.#position };
  }

  /** It pauses by itself only among many deleted rows. */
  async readSlice(view: ReadView, pause: EventLoopYield): Promise<void> {
    const end = this.#items.length + SLICE_EVENTS;
    const blocks = new RecentBlocks();
    for (const span of mergeDueIndexes(view, this.#topic.partitions, this.#position)) {
      if (span === undefined) {
        await pause();
        continue;
      }
      if (span.due >= this.#range.to) break;
      const { partition, due } = span;
      for (let offset = span.offset; offset < span.offset + span.count; offset++) {
        if (this.#items.length >= this.#range.limit) this.#isFull = true;
        if (this.#items.length >= end || this.#isFull || blocks.isSliceOver) return;
        if (!this.#take(blocks.find(view, partition, offset), partition, offset)) return;
        this.#position = { due, partition: partition.number, offset };
      }
    }
    this.#isAtEnd = true;
  }

  /** Adds the event to the page unless it was removed. Returns false if the event does not fit. */
  #take(block: EventBlock | undefined, partition: Partition, offset: number): boolean {
    const position = offset - (block?.firstOffset ?? 0);
    if (block === undefined || block.isGone(position)) return true;
    const { createdAt } = block;
    const bytes = block.event(position);
    const event = decodeEvent({ bytes, partition: partition.number, offset, createdAt });
    if (this.#budget.take(estimateEventResponseBytes(event))) this.#items.push(event);
    else this.#isFull = true;
    return !this.#isFull;
  }
}
