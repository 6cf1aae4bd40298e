/**
 * Notifies watchers when the events of a topic fire, are acknowledged, fail or are changed.
 * Watchers neither consume nor acknowledge events. In a busy topic they receive a sample, and the
 * remaining notices are only counted.
 */
import type { Clock } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import { eventIdOf } from "../messages/stored-event.ts";
import type { EventBlock } from "../topics/block.ts";
import { findBlock } from "../topics/lookup.ts";
import type { Partition, TopicInfoForPartition } from "../topics/partition.ts";
import type { TimedEventHistoryEntry } from "../topics/history-entry.ts";

/** The maximum number of notices per second for one topic. */
const SECOND_NOTICES_MAX = 500;

type EventActivity = TimedEventHistoryEntry | { readonly kind: "fired"; readonly time: number };

/** A notification about one event. `skipped` is the number of notices dropped just before it. */
export type EventActivityNotice = EventActivity & {
  readonly id: string;
  readonly skipped?: number;
};

export interface EventWatcher {
  /** Receives a notice. It must not throw. */
  notice(notice: EventActivityNotice): void;
  /** Called when the topic is deleted or the database closes. */
  ended(): void;
}

interface WatchedTopic {
  readonly watchers: Set<EventWatcher>;
  /** The monotonic time at which the current one-second sampling window began. */
  secondFrom: number;
  sentCount: number;
  skipped: number;
}

export class TopicWatcherRegistry {
  readonly #shard: Shard;
  readonly #clock: Clock;
  readonly #topics = new Map<TopicInfoForPartition, WatchedTopic>();

  constructor(shard: Shard, clock: Clock) {
    this.#shard = shard;
    this.#clock = clock;
  }

  has(topic: TopicInfoForPartition): boolean {
    return this.#topics.has(topic);
  }

  /** Adds a watcher, and returns a function that removes it. */
  add(topic: TopicInfoForPartition, watcher: EventWatcher): () => void {
    const fresh = { watchers: new Set<EventWatcher>(), secondFrom: 0, sentCount: 0, skipped: 0 };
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
  end(topic?: TopicInfoForPartition): void {
    for (const [each, { watchers }] of this.#topics) {
      if (topic !== undefined && each !== topic) continue;
      this.#topics.delete(each);
      const ended = [...watchers];
      watchers.clear();
      for (const watcher of ended) watcher.ended();
    }
  }

  notify(topic: TopicInfoForPartition, notice: EventActivityNotice): void {
    const watched = this.#topics.get(topic);
    if (watched !== undefined && this.#consumeNoticeBudget(watched, 1) === 1) send(watched, notice);
  }

  /**
   * Notifies the topic's watchers of `what` for each event in a range of offsets, as far as the
   * rate limit allows.
   */
  notifySpan(
    partition: Partition,
    span: { offset: number; count: number },
    what: EventActivity,
  ): void {
    const watched = this.#topics.get(partition.topic);
    if (watched === undefined) return;
    const skipped = watched.skipped;
    const count = this.#consumeNoticeBudget(watched, span.count);
    const skippedAfter = watched.skipped - skipped;
    watched.skipped = skipped;
    for (const id of this.#idsOf(partition, { offset: span.offset, count })) {
      send(watched, { id, ...what });
    }
    watched.skipped += skippedAfter;
  }

  #idsOf(partition: Partition, { offset, count }: { offset: number; count: number }): string[] {
    const ids: string[] = [];
    let block: EventBlock | undefined;
    try {
      for (let at = offset; at < offset + count; at++) {
        if (block === undefined || at >= block.endOffset) {
          block = findBlock(this.#shard.tip, partition, at);
        }
        if (block === undefined || block.isGone(at - block.firstOffset)) continue;
        ids.push(eventIdOf(block.event(at - block.firstOffset)));
      }
    } catch {
      // Ignore a block that cannot be read. Delivering its events reports the damage, and notifying
      // a watcher must not make deliveries fail.
    }
    return ids;
  }

  /** Returns how many of `count` notices may be sent now, and counts the rest as skipped. */
  #consumeNoticeBudget(watched: WatchedTopic, count: number): number {
    const now = this.#clock.monotonic();
    if (now >= watched.secondFrom + 1000) {
      watched.secondFrom = now;
      watched.sentCount = 0;
    }
    const taken = Math.min(count, SECOND_NOTICES_MAX - watched.sentCount);
    watched.sentCount += taken;
    watched.skipped += count - taken;
    return taken;
  }
}

function send(watched: WatchedTopic, notice: EventActivityNotice): void {
  const { skipped } = watched;
  watched.skipped = 0;
  const outgoing = skipped === 0 ? notice : { ...notice, skipped };
  for (const watcher of watched.watchers) watcher.notice(outgoing);
}
