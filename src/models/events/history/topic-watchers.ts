/**
 * Those who watch what fires and settles in a topic. They take nothing and answer nothing, and of a
 * busy topic they see a sample: the rest is counted.
 */
import type { Clock } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import { idOf } from "../messages/stored-event.ts";
import type { Block } from "../topics/block.ts";
import { findBlock } from "../topics/lookup.ts";
import type { Partition, PartitionOwner } from "../topics/partition.ts";
import type { TimedNote } from "../topics/note.ts";

/** Of one topic. */
const SECOND_NOTICES_MAX = 500;

type Happening = TimedNote | { readonly kind: "fired"; readonly time: number };

/** `skipped`: so many notices were left out before this one. */
export type Notice = Happening & { readonly id: string; readonly skipped?: number };

export interface Watcher {
  /** Must not throw. */
  notice(notice: Notice): void;
  /** The topic was deleted, or the database closes. */
  ended(): void;
}

interface Watched {
  readonly watchers: Set<Watcher>;
  /** Monotonic ms. */
  secondFrom: number;
  told: number;
  skipped: number;
}

export class TopicWatchers {
  readonly #shard: Shard;
  readonly #clock: Clock;
  readonly #topics = new Map<PartitionOwner, Watched>();

  constructor(shard: Shard, clock: Clock) {
    this.#shard = shard;
    this.#clock = clock;
  }

  has(topic: PartitionOwner): boolean {
    return this.#topics.has(topic);
  }

  /** The result ends it. */
  add(topic: PartitionOwner, watcher: Watcher): () => void {
    const fresh = { watchers: new Set<Watcher>(), secondFrom: 0, told: 0, skipped: 0 };
    const watched = this.#topics.get(topic) ?? fresh;
    this.#topics.set(topic, watched);
    watched.watchers.add(watcher);
    return () => {
      if (watched.watchers.delete(watcher) && watched.watchers.size === 0) {
        this.#topics.delete(topic);
      }
    };
  }

  /** Ends the watchers of a topic, or of all. */
  end(topic?: PartitionOwner): void {
    for (const [each, { watchers }] of this.#topics) {
      if (topic !== undefined && each !== topic) continue;
      this.#topics.delete(each);
      const ended = [...watchers];
      watchers.clear();
      for (const watcher of ended) watcher.ended();
    }
  }

  tell(topic: PartitionOwner, notice: Notice): void {
    const watched = this.#topics.get(topic);
    if (watched !== undefined && this.#take(watched, 1) === 1) send(watched, notice);
  }

  /** The same happened to each event of the span. */
  tellSpan(partition: Partition, span: { offset: number; count: number }, what: Happening): void {
    const watched = this.#topics.get(partition.topic);
    if (watched === undefined) return;
    const skipped = watched.skipped;
    const count = this.#take(watched, span.count);
    const skippedAfter = watched.skipped - skipped;
    watched.skipped = skipped;
    for (const id of this.#idsOf(partition, { offset: span.offset, count })) {
      send(watched, { id, ...what });
    }
    watched.skipped += skippedAfter;
  }

  #idsOf(partition: Partition, { offset, count }: { offset: number; count: number }): string[] {
    const ids: string[] = [];
    let block: Block | undefined;
    try {
      for (let at = offset; at < offset + count; at++) {
        if (block === undefined || at >= block.endOffset) {
          block = findBlock(this.#shard.tip, partition, at);
        }
        if (block === undefined || block.isGone(at - block.firstOffset)) continue;
        ids.push(idOf(block.event(at - block.firstOffset)));
      }
    } catch {
      // A damaged row is reported where it is read for a delivery; a watcher must not break that.
    }
    return ids;
  }

  /** How many of so many notices may be told now. */
  #take(watched: Watched, count: number): number {
    const now = this.#clock.monotonic();
    if (now >= watched.secondFrom + 1000) {
      watched.secondFrom = now;
      watched.told = 0;
    }
    const taken = Math.min(count, SECOND_NOTICES_MAX - watched.told);
    watched.told += taken;
    watched.skipped += count - taken;
    return taken;
  }
}

function send(watched: Watched, notice: Notice): void {
  const { skipped } = watched;
  watched.skipped = 0;
  const told = skipped === 0 ? notice : { ...notice, skipped };
  for (const watcher of watched.watchers) watcher.notice(told);
}
