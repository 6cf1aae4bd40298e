/** Implements take(), which polls a topic for events, on whichever shards have the topic. */
import { outcomeOfFailedCall } from "../../../base/outcome.ts";
import type { EncodedDelivery } from "../../../engine/events/encoded-events.ts";
import { POLL_BYTES_MAX } from "../../../engine/events/event-poll.ts";
import type { EventPollHandle, EventPollOptions } from "../../../engine/events/event-poll.ts";
import { topicRef } from "../../../models/events/messages/topic-ref.ts";
import { deliveryBytes } from "./topic-stream-service.ts";
import type { TopicStreamDependencies } from "./cross-shard-subscription.ts";
import { shardOfPartition, shardsOfTopic } from "../routing/topic-location.ts";
import type { TopicLocation } from "../routing/topic-location.ts";

const notNow = { ok: false, error: "", delayMs: 0, isPostponed: true } as const;

/**
 * The deliveries that a poll returned, or undefined if the topic moved first and the poll must be
 * routed again.
 */
type Taken = readonly EncodedDelivery[] | undefined;

export function startCrossShardEventPoll(
  deps: TopicStreamDependencies,
  options: EventPollOptions,
): EventPollHandle {
  return new CrossShardEventPoll(deps, options);
}

class CrossShardEventPoll implements EventPollHandle {
  readonly taken: Promise<readonly EncodedDelivery[]>;
  readonly #deps: TopicStreamDependencies;
  readonly #options: EventPollOptions;
  readonly #id: number;
  readonly #until: number;
  /** The shards with a request in flight. */
  readonly #shards = new Set<number>();
  #isCancelled = false;

  constructor(deps: TopicStreamDependencies, options: EventPollOptions) {
    this.#deps = deps;
    this.#options = options;
    this.#id = deps.streams.newId();
    this.#until = deps.clock.monotonic() + options.waitMs;
    this.taken = this.#poll();
  }

  cancel(): void {
    this.#isCancelled = true;
    this.#endWaits();
  }

  get #waitMs(): number {
    return Math.max(0, Math.ceil(this.#until - this.#deps.clock.monotonic()));
  }

  async #poll(): Promise<readonly EncodedDelivery[]> {
    const { routes, places, namespaceId } = this.#deps;
    const find = () => places.find(namespaceId, this.#options.topic);
    for (;;) {
      const ready = find()?.homes && (await routes.at(find, (topic) => this.#collect(topic)));
      if (ready !== undefined && (ready.length > 0 || this.#waitMs === 0)) return ready;
      const taken = await routes.run({ topics: () => [find()], isWait: true }, async () => {
        const topic = find();
        if (topic?.homes === undefined)
          return this.#from(shardOfPartition(topic), this.#options.count);
        return ready && this.#first(topic);
      });
      if (taken !== undefined) return taken;
    }
  }

  /**
   * Takes the events that are ready on the shards of a divided topic. It starts at a random shard
   * for fairness.
   */
  async #collect(topic: TopicLocation | undefined): Promise<Taken> {
    if (topic?.homes === undefined) return undefined;
    const { count, group } = this.#options;
    const shards = shardsOfTopic(topic);
    const taken: EncodedDelivery[] = [];
    await this.#deps.groups.admit(topic.namespaceId, { topic: topic.name, group });
    const first = this.#deps.random.below(shards.length);
    for (const shard of [...shards.slice(first), ...shards.slice(0, first)]) {
      const more = await this.#from(shard, count - taken.length, 0).catch((error: unknown) => {
        if (taken.length === 0) throw error;
      });
      taken.push(...(more ?? []));
      const bytes = taken.reduce((sum, each) => sum + deliveryBytes(each), 0);
      if (taken.length >= count || bytes >= POLL_BYTES_MAX) break;
    }
    return taken;
  }

  /**
   * Waits on all of the topic's shards for the first event. If several deliver at once, the excess
   * events are handed back to their shards.
   */
  async #first(topic: TopicLocation): Promise<Taken> {
    const { calls, namespaceId } = this.#deps;
    const shards = shardsOfTopic(topic);
    const requests = shards.map((shard) => this.#from(shard, 1).finally(() => this.#endWaits()));
    const taken: EncodedDelivery[] = [];
    for (const [at, outcome] of (await Promise.allSettled(requests)).entries()) {
      const [delivery] = outcome.status === "fulfilled" ? (outcome.value ?? []) : [];
      if (delivery === undefined) continue;
      if (taken.length < this.#options.count) taken.push(delivery);
      else {
        const scope = { shard: shards[at] as number, namespaceId };
        // Hand the excess event back to its shard. If this call fails, the event is redelivered
        // after its acknowledgement timeout.
        calls.call(scope, "settleEncoded", [delivery.deliveryId, notNow]).catch(() => {});
      }
    }
    if (taken.length > 0) return taken;
    return (await Promise.all(requests)).includes(undefined) ? undefined : [];
  }

  async #from(shard: number, count: number, waitMs = this.#waitMs): Promise<Taken> {
    if (this.#isCancelled) return [];
    const { streams, namespaceId, places, routes } = this.#deps;
    const { version } = places;
    const options = { ...this.#options, count, waitMs };
    this.#shards.add(shard);
    try {
      return await streams.service.call(shard, "take", { id: this.#id, namespaceId }, options);
    } catch (error) {
      // Route the request again if it was refused because the topic is moving or has moved. A move
      // does not wait for take() calls, and may reach the shard first.
      const isHeld = routes.held(places.find(namespaceId, options.topic)?.id ?? 0) !== undefined;
      const isRefused = outcomeOfFailedCall(error) === "moved";
      if (isRefused && (isHeld || places.version !== version)) return undefined;
      const isUnknown = places.find(namespaceId, options.topic) === undefined;
      const ref = topicRef(namespaceId, options.topic);
      if (isUnknown && (await places.wasCreated(ref, error))) return undefined;
      throw error;
    } finally {
      this.#shards.delete(shard);
    }
  }

  #endWaits(): void {
    for (const shard of this.#shards) this.#deps.streams.service.notify(shard, "end", this.#id);
  }
}
