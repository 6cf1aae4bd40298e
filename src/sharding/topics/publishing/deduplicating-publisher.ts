/**
 * Keeps event ids unique in a divided topic whose events have partition keys. An id can then be on
 * any of the topic's shards, so the meta shard asks all of them before each publish:
 *
 *   wait for requests with the same ids ─▶ ask the shards ─▶ send, in the order of arrival
 *
 * An event whose id exists goes to the shard that has the id, which handles it like any duplicate.
 * A publish with a priority, or one that replaces by id, first waits for the topic to be
 * consolidated on one shard.
 */
import type { ShardRpcClient } from "../../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../../cluster/slot-map.ts";
import { wasEventStoredBefore } from "../../../models/events/dedup/known-id.ts";
import type { EventCreationOrder } from "../../../models/events/dedup/known-id.ts";
import { eventErrorNumber } from "../../../models/events/messages/event-error.ts";
import type { EventList } from "../../../models/events/messages/event-list.ts";
import { topicRef } from "../../../models/events/messages/topic-ref.ts";
import type { Topic } from "../../../models/events/topics/topic.ts";
import {
  parsePublishCallEvents,
  mergePublishReceipts,
  splitPublishByTarget,
} from "./publish-call.ts";
import type { PublishCall, AnyPublishReceipt } from "./publish-call.ts";
import { packEventIds } from "../divided/divided-topic-shard-calls.ts";
import type { DividedTopicShardCalls } from "../divided/divided-topic-shard-calls.ts";
import type { TopicLocationDirectory } from "../routing/topic-location-directory.ts";
import type { TopicCallDispatcher } from "../routing/topic-calls.ts";
import type { TopicRoutingDependencies } from "../routing/topic-dependencies.ts";
import { shardOfPartition, shardsOfTopic } from "../routing/topic-location.ts";
import type { TopicLocation } from "../routing/topic-location.ts";
import type { MovableTopics } from "../moves/movable-topics.ts";
import type { TopicCallGate } from "../routing/topic-call-gate.ts";

export interface DeduplicatingPublisherDependencies extends Pick<
  TopicRoutingDependencies,
  "model" | "shard" | "clock"
> {
  readonly routes: TopicCallGate;
  readonly places: TopicLocationDirectory;
  readonly calls: TopicCallDispatcher;
  readonly topicParts: ShardRpcClient<DividedTopicShardCalls>;
  readonly placer: Pick<MovableTopics, "gather">;
}

/** The queue of one topic's publish requests. */
interface PublishQueue {
  requests: number;
  /**
   * `admitted` resolves when the newest request no longer waits for earlier requests with the same
   * ids, and `sent` when it has been sent to the shards. Neither rejects.
   */
  admitted: Promise<unknown>;
  sent: Promise<unknown>;
  /** The unanswered request that contains each event id, by the id's hash. */
  readonly busy: Map<number, Promise<unknown>>;
}

/** A valid event of a request, with its position in the request. */
interface Item {
  readonly at: number;
  readonly id: Buffer;
  readonly hash: number;
  readonly placement: number;
}

interface Job {
  readonly topic: TopicLocation;
  readonly request: PublishCall;
  readonly lane: PublishQueue;
  readonly items: readonly Item[];
  readonly needsWhole: boolean;
  readonly allowsDuplicates: boolean;
}

type Step =
  | { readonly before: () => Promise<unknown> }
  | { readonly receipt: Promise<AnyPublishReceipt> };

export class DeduplicatingPublisher {
  readonly #deps: DeduplicatingPublisherDependencies;
  readonly #queues = new Map<number, PublishQueue>();

  constructor(deps: DeduplicatingPublisherDependencies) {
    this.#deps = deps;
  }

  /** Publishes a request whose valid events must all belong to `topic`. */
  async publish(topic: TopicLocation, request: PublishCall): Promise<AnyPublishReceipt> {
    const events = parsePublishCallEvents(request, this.#deps.clock.now());
    const items = itemsOf(events);
    const none = Promise.resolve();
    const needsWhole = events.replace || items.some(({ at }) => events.priority[at] !== 0);
    const queue = this.#queues.get(topic.id) ?? {
      requests: 0,
      admitted: none,
      sent: none,
      busy: new Map(),
    };
    const allowsDuplicates = events.allowDuplicate;
    const job = { topic, request, lane: queue, items, needsWhole, allowsDuplicates };
    this.#queues.set(topic.id, queue);
    queue.requests++;
    const admitted = queue.admitted.then(() => this.#admit(job));
    queue.admitted = admitted.catch(() => {});
    try {
      const { receipt } = await admitted;
      return await receipt;
    } finally {
      if (--queue.requests === 0) this.#queues.delete(topic.id);
    }
  }

  async #admit(job: Job): Promise<{ readonly receipt: Promise<AnyPublishReceipt> }> {
    const { routes, model } = this.#deps;
    const find = () => model.catalog.find(topicRef(job.topic.namespaceId, job.topic.name));
    for (;;) {
      const step = await new Promise<Step>((resolve, reject) => {
        const work = async (): Promise<void> => {
          const next = this.#step(find(), job);
          resolve(next);
          if ("receipt" in next) await next.receipt;
        };
        routes.run({ topics: () => [find()], isPublish: true }, work).catch(reject);
      });
      if ("receipt" in step) return step;
      await step.before();
    }
  }

  #step(topic: Topic | undefined, job: Job): Step {
    const { lane, items } = job;
    if (topic?.homes !== undefined) {
      if (job.needsWhole) return { before: async () => this.#deps.placer.gather(topic) };
      if (topic.isKeyless) return { before: () => this.#endKeyless(topic) };
      const same = items.find(({ hash }) => lane.busy.has(hash));
      if (same !== undefined) return { before: async () => lane.busy.get(same.hash) };
    }
    const sending = Promise.all([this.#shardsFor(topic, job), lane.sent]).then(([shards]) => {
      return this.#send(job, shards ?? shardOfPartition(topic));
    });
    lane.sent = Promise.allSettled([lane.sent, sending]).then(() => {});
    const receipt = sending.then(({ joined }) => joined);
    const free = (): void => items.forEach(({ hash }) => lane.busy.delete(hash));
    const over = receipt.then(free, free);
    for (const { hash } of items) lane.busy.set(hash, over);
    return { receipt };
  }

  /**
   * Marks the topic as having partition keys, and waits for the publishes that processes have sent
   * directly, without the meta shard's check for duplicate ids.
   */
  async #endKeyless(topic: Topic): Promise<void> {
    const { shard, model, places } = this.#deps;
    await shard.execute((tx) => {
      const now = model.catalog.byId(topic.id);
      if (now?.isKeyless === true) model.catalog.setKeyed(tx, now);
    });
    places.changed(topic.id);
    await places.drained(topic.id);
  }

  /**
   * Returns the target shard of each event by its position, or undefined if the topic is on one
   * shard.
   */
  async #shardsFor(topic: Topic | undefined, job: Job): Promise<Map<number, number> | undefined> {
    const homes = topic?.homes;
    const { items } = job;
    if (topic === undefined || homes === undefined) return undefined;
    const homeOf = ({ placement }: Item): number => homes[placement % homes.length] ?? META_SHARD;
    const shards = new Map(items.map((item) => [item.at, homeOf(item)]));
    if (job.allowsDuplicates) return shards;
    const answers = shardsOfTopic(topic).map(async (shard) => {
      const lookup = items.filter((item) => homeOf(item) !== shard);
      const ids = packEventIds(lookup.map(({ id }) => id));
      const known = await this.#deps.topicParts.call(shard, "known", topic.id, ids);
      for (const at of known ?? []) shards.set((lookup[at] as Item).at, shard);
      return known;
    });
    if ((await Promise.all(answers)).includes(undefined)) return shards;
    const elsewhere = items.filter((item) => shards.get(item.at) !== homeOf(item));
    if (elsewhere.length > 0) await this.#chooseOldest(topic, elsewhere, shards);
    for (const [repeated, first] of repeatsIn(items))
      shards.set(repeated, shards.get(first) ?? META_SHARD);
    return shards;
  }

  /**
   * For each id that several shards know, sets its target in `shards` to the shard with its oldest
   * event, because a duplicate must get that event's receipt.
   */
  async #chooseOldest(topic: Topic, items: readonly Item[], shards: Map<number, number>) {
    const ids = packEventIds(items.map(({ id }) => id));
    const oldest = new Map<number, EventCreationOrder>();
    const answers = shardsOfTopic(topic).map(async (shard) => {
      const lookup = this.#deps.topicParts.call(shard, "origins", topic.id, ids);
      // Ignore a failure, because older software versions lack this call. Any shard that knows the
      // id still refuses the duplicate.
      const origins = await lookup.catch(() => []);
      for (const [n, { at }] of items.entries()) {
        const origin = origins[n];
        if (origin === undefined || !wasEventStoredBefore(origin, oldest.get(at))) continue;
        oldest.set(at, origin);
        shards.set(at, shard);
      }
    });
    await Promise.all(answers);
  }

  #send({ topic, request }: Job, shards: ReadonlyMap<number, number> | number) {
    const { calls, clock } = this.#deps;
    const send = (shard: number, { call, args }: PublishCall): Promise<AnyPublishReceipt> => {
      return calls.call({ shard, namespaceId: topic.namespaceId }, call, args);
    };
    if (typeof shards === "number") return { joined: send(shards, request) };
    const events = parsePublishCallEvents(request, clock.now());
    const targets = Array.from({ length: events.count }, (_, at) => shards.get(at) ?? META_SHARD);
    const shares = splitPublishByTarget(request, events, targets);
    const sent = shares.map((share) => send(share.target, share.request));
    return { joined: mergePublishReceipts(shares, sent) };
  }
}

function itemsOf(events: EventList): Item[] {
  const { bytes, idStart, idEnd, hash1, placement } = events;
  const items: Item[] = [];
  for (let at = 0; at < events.count; at++) {
    if (events.error[at] !== eventErrorNumber.none) continue;
    const id = Buffer.from(bytes.subarray(idStart[at], idEnd[at]));
    items.push({ at, id, hash: hash1[at] as number, placement: placement[at] as number });
  }
  return items;
}

/**
 * Yields the position of each event with a repeated id, and the position of the first event with
 * that id.
 */
function* repeatsIn(items: readonly Item[]): Generator<readonly [number, number]> {
  const firsts = new Map<string, number>();
  for (const { at, id } of items) {
    const text = id.toString("latin1");
    const first = firsts.get(text);
    if (first === undefined) firsts.set(text, at);
    else yield [at, first];
  }
}
