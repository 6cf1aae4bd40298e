/**
 * Notifies watchers when the events of a topic fire or settle. Watchers neither consume nor
 * acknowledge events. In a busy topic they receive a sample, and the remaining notices are only
 * counted.
 */
import type { Clock } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import { eventIdOf } from "../messages/stored-event.ts";
import type { Block } from "../topics/block.ts";
import { findBlock } from "../topics/lookup.ts";
import type { Partition, PartitionTopic } from "../topics/partition.ts";
import type { TimedHistoryNote } from "../topics/note.ts";

/** The maximum number of notices per second for one topic. */
const SECOND_NOTICES_MAX = 500;

type Happening = TimedHistoryNote | { readonly kind: "fired"; readonly time: number };

/** A notification about one event. `skipped` is the number of notices dropped just before it. */
export type WatchNotice = Happening & { readonly id: string; readonly skipped?: number };

export interface EventWatcher {
  /** Receives a notice. It must not throw. */
  notice(notice: WatchNotice): void;
  /** Called when the topic is deleted or the database closes. */
  ended(): void;
}

interface WatchedTopic {
  readonly watchers: Set<EventWatcher>;
  /** The monotonic time at which the current one-second sampling window began. */
  secondFrom: number;
  told: number;
  skipped: number;
}

export class TopicWatchers {
  readonly #shard: Shard;
  readonly #clock: Clock;
  readonly #topics = new Map<PartitionTopic, WatchedTopic>();

  constructor(shard: Shard, clock: Clock) {
    this.#shard = shard;
    this.#clock = clock;
  }

  has(topic: PartitionTopic): boolean {
    return this.#topics.has(topic);
  }

  /** Adds a watcher, and returns a function that removes it. */
  add(topic: PartitionTopic, watcher: EventWatcher): () => void {
    const fresh = { watchers: new Set<EventWatcher>(), secondFrom: 0, told: 0, skipped: 0 };
    const watched = this.#topics.get(topic) ?? fresh;
    this.#topics.set(topic, watched);
    watched.watchers.add(watcher);
    return () => {
      if (watched.watchers.delete(watcher) && watched.watchers.size === 0) {
        this.#topics.delete(topic);
      }
    };
  }

  /** Ends the watchers of a topic, or of all topics if none is given. */
  end(topic?: PartitionTopic): void {
    for (const [each, { watchers }] of this.#topics) {
      if (topic !== undefined && each !== topic) continue;
      this.#topics.delete(each);
      const ended = [...watchers];
      watchers.clear();
      for (const watcher of ended) watcher.ended();
    }
  }

  notify(topic: PartitionTopic, notice: WatchNotice): void {
    const watched = this.#topics.get(topic);
    if (watched !== undefined && this.#take(watched, 1) === 1) send(watched, notice);
  }

  /** Sends the same notice for each event of the span, as far as the rate limit allows. */
  notifySpan(partition: Partition, span: { offset: number; count: number }, what: Happening): void {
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
        ids.push(eventIdOf(block.event(at - block.firstOffset)));
      }
    } catch {
      // Ignore a damaged row: the delivery path reports it, and a watcher must not disturb that
      // path.
    }
    return ids;
  }

  /** Returns how many of `count` notices may be sent now, and counts the rest as skipped. */
  #take(watched: WatchedTopic, count: number): number {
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

function send(watched: WatchedTopic, notice: WatchNotice): void {
  const { skipped } = watched;
  watched.skipped = 0;
  const told = skipped === 0 ? notice : { ...notice, skipped };
  for (const watcher of watched.watchers) watcher.notice(told);
}
