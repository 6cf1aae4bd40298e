/**
 * Sends published events from any process to the shards of their partitions. Events of a divided
 * topic go through the meta shard if their ids could exist on another shard (see
 * deduplicating-publisher.ts).
 */
import { META_SHARD } from "../../../cluster/slot-map.ts";
import { eventErrorNumber } from "../../../models/events/messages/event-error.ts";
import type { EventList } from "../../../models/events/messages/event-list.ts";
import { topicRef } from "../../../models/events/messages/topic-ref.ts";
import type { TopicRef } from "../../../models/events/messages/topic-ref.ts";
import type { Clock } from "../../../ports/clock.ts";
import {
  parsePublishCallEvents,
  mergePublishReceipts,
  splitPublishByTarget,
  topicsOfPublishCall,
} from "./publish-call.ts";
import type { PublishCall, AnyPublishReceipt, PerTargetPublish } from "./publish-call.ts";
import type { TopicLocationDirectory } from "../routing/topic-location-directory.ts";
import { isUnassignedTopic, shardOfPartition } from "../routing/topic-location.ts";
import type { TopicLocation } from "../routing/topic-location.ts";
import type { TopicCallGate } from "../routing/topic-call-gate.ts";

/**
 * Where events are sent: directly to the shard with this number or, if it is a topic, through the
 * meta shard, which checks that topic for duplicate ids.
 */
type Target = number | TopicLocation;

export interface PublishRouterDependencies {
  readonly clock: Clock;
  readonly routes: TopicCallGate;
  readonly places: TopicLocationDirectory;
  /** Creates missing topics. See NewTopicPlacer.create(). */
  readonly create: (refs: readonly TopicRef[]) => Promise<void>;
  readonly check: (topic: TopicLocation, request: PublishCall) => Promise<AnyPublishReceipt>;
}

export interface PublishSender {
  readonly namespaceId: number;
  readonly send: (shard: number, request: PublishCall) => Promise<AnyPublishReceipt>;
}

export class PublishRouter {
  readonly #deps: PublishRouterDependencies;
  /**
   * The number of publishes that the meta shard is checking for duplicate ids, by topic id.
   * Meanwhile, later publishes to the topic take the same route, so that they cannot overtake.
   */
  readonly #checking = new Map<number, number>();
  /**
   * The last request that is waiting for a topic to be created, by namespace and topic name. Later
   * requests must not overtake it.
   */
  readonly #waiting = new Map<string, Promise<unknown>>();

  constructor(deps: PublishRouterDependencies) {
    this.#deps = deps;
  }

  async publish(request: PublishCall, sender: PublishSender): Promise<AnyPublishReceipt> {
    const { places } = this.#deps;
    const { namespaceId } = sender;
    const names = topicsOfPublishCall(request);
    const hasNew = names.some((name) => isUnassignedTopic(places.find(namespaceId, name)));
    const send = () => this.#send(request, sender, names);
    if (!hasNew && this.#waiting.size === 0) return send();
    const keys = names.map((name) => `${namespaceId} ${String(name)}`);
    const earlier = keys.flatMap((key) => this.#waiting.get(key) ?? []);
    if (!hasNew && earlier.length === 0) return send();
    const created = hasNew ? this.#create(request, namespaceId) : undefined;
    const sent = Promise.allSettled([created, ...earlier]).then(() => {
      for (const key of keys) if (this.#waiting.get(key) === sent) this.#waiting.delete(key);
      return { receipt: send() };
    });
    for (const key of keys) this.#waiting.set(key, sent);
    return (await sent).receipt;
  }

  /** Creates the missing topics of the request's valid events. */
  async #create(request: PublishCall, namespaceId: number): Promise<void> {
    const { clock, create } = this.#deps;
    const { bytes, count, error, topicStart, topicEnd } = parsePublishCallEvents(
      request,
      clock.now(),
    );
    const names = new Set<string>();
    for (let at = 0; at < count; at++) {
      if (error[at] !== eventErrorNumber.none) continue;
      names.add(bytes.toString("utf8", topicStart[at], topicEnd[at]));
    }
    await create(Array.from(names, (name) => topicRef(namespaceId, name)));
  }

  async #send(
    request: PublishCall,
    sender: PublishSender,
    names: readonly unknown[],
  ): Promise<AnyPublishReceipt> {
    const { routes, places } = this.#deps;
    const { namespaceId, send } = sender;
    const topics = () => names.map((name) => places.find(namespaceId, name));
    let receipt: Promise<AnyPublishReceipt> | undefined;
    await routes.run({ topics, isPublish: true }, () => {
      const shares = this.#divide(request, topics());
      const sent = shares.map(({ target, request: own }) => {
        return typeof target === "number" ? send(target, own) : this.#check(target, own);
      });
      (receipt = mergePublishReceipts(shares, sent)).catch(() => {});
      // Do not wait for the events that the meta shard checks for duplicates. That check may need a
      // topic move, which waits for running calls and would deadlock.
      return Promise.allSettled(sent.filter((_, at) => typeof shares[at]?.target === "number"));
    });
    return receipt as Promise<AnyPublishReceipt>;
  }

  #divide(
    request: PublishCall,
    topics: readonly (TopicLocation | undefined)[],
  ): PerTargetPublish<Target>[] {
    const wholes = new Set(topics.map((topic) => this.#targetOf(topic)));
    const [only] = wholes.size === 0 ? [META_SHARD] : wholes;
    if (only !== undefined && wholes.size <= 1) return [{ target: only, positions: [], request }];
    const events = parsePublishCallEvents(request, this.#deps.clock.now());
    const own = topicsOfEvents(events, topics);
    const checked = new Set<TopicLocation>();
    for (const [at, topic] of own.entries()) {
      const isPlain = events.priority[at] === 0 && events.placement[at] === events.hash1[at];
      if (topic?.homes !== undefined && !isPlain) checked.add(topic);
    }
    const targets = own.map((topic, at): Target => {
      if (topic === undefined) return META_SHARD;
      if (checked.has(topic)) return topic;
      const partition = (events.placement[at] as number) % (topic.homes?.length ?? 1);
      return this.#targetOf(topic) ?? shardOfPartition(topic, partition);
    });
    return splitPublishByTarget(request, events, targets);
  }

  /** Returns the target for all events of the topic, or undefined if it depends on the event. */
  #targetOf(topic: TopicLocation | undefined): Target | undefined {
    if (topic !== undefined && this.#checking.has(topic.id)) return topic;
    if (topic?.homes === undefined) return shardOfPartition(topic);
    return topic.isKeyless ? undefined : topic;
  }

  async #check(topic: TopicLocation, request: PublishCall): Promise<AnyPublishReceipt> {
    const count = (by: number): void => {
      const open = (this.#checking.get(topic.id) ?? 0) + by;
      if (open === 0) this.#checking.delete(topic.id);
      else this.#checking.set(topic.id, open);
    };
    count(1);
    try {
      return await this.#deps.check(topic, request);
    } finally {
      count(-1);
    }
  }
}

/** Returns the topic of each event, or undefined for an invalid event or a new topic. */
function topicsOfEvents(events: EventList, topics: readonly (TopicLocation | undefined)[]) {
  const { bytes, count, error, topicStart, topicEnd } = events;
  const byName = new Map(topics.map((topic) => [topic?.name, topic]));
  const own: (TopicLocation | undefined)[] = [];
  for (let at = 0; at < count; at++) {
    if (error[at] !== eventErrorNumber.none) own.push(undefined);
    else if (topics.length === 1) own.push(topics[0]);
    else own.push(byName.get(bytes.toString("utf8", topicStart[at], topicEnd[at])));
  }
  return own;
}
