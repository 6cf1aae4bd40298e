/**
 * Gives a group the same identity on all shards of a divided topic, so that its rows and delivery
 * ids stay valid when partitions move. The meta shard creates these groups; the topic's shards
 * never do so themselves.
 */
import { awaitAllWrites } from "../../../base/outcome.ts";
import { checkWellFormedUnicode } from "../../../base/well-formed.ts";
import type { ShardRpcClient } from "../../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../../cluster/slot-map.ts";
import { checkGroupName, checkSeekOffset } from "../../../models/events/groups/groups.ts";
import { randomName } from "../../../models/events/groups/random-name.ts";
import { topicRef } from "../../../models/events/messages/topic-ref.ts";
import type { Topic } from "../../../models/events/topics/topic.ts";
import type { EncodedSubscribeOptions } from "../../../engine/events/encoded-events.ts";
import { toSubscribeRequest } from "../../../engine/events/subscribe-request.ts";
import type { GroupIdentity, DividedTopicShardCalls } from "./divided-topic-shard-calls.ts";
import type { TopicCallDispatcher } from "../routing/topic-calls.ts";
import type { TopicRoutingDependencies } from "../routing/topic-dependencies.ts";
import { shardsOfTopic } from "../routing/topic-location.ts";

export interface GroupIdentityDependencies extends Pick<
  TopicRoutingDependencies,
  "model" | "shard" | "random" | "links"
> {
  readonly calls: TopicCallDispatcher;
  readonly topicParts: ShardRpcClient<DividedTopicShardCalls>;
}

type Admission = Pick<EncodedSubscribeOptions, "privateGroup">;

/** The calls that any process makes to the meta shard on behalf of its consumers. */
interface Calls {
  admit(namespaceId: number, options: EncodedSubscribeOptions): Admission;
  sought(topicId: number, group: string): void;
}

/**
 * Creates and removes consumer groups consistently on all shards of a divided topic. Callers must
 * keep the topic from moving while they use these methods.
 */
export class GroupIdentityCoordinator {
  readonly #deps: GroupIdentityDependencies;
  readonly #service: ShardRpcClient<Calls>;
  /** Names of the groups that all shards are known to have. */
  readonly #agreed = new WeakMap<Topic, Set<string>>();
  /** The tail of each topic's queue of group changes. It never rejects. */
  readonly #last = new WeakMap<Topic, Promise<unknown>>();

  constructor(deps: GroupIdentityDependencies) {
    const { links, model } = deps;
    this.#deps = deps;
    this.#service = links.offer<Calls>("topic groups", {
      admit: (_from, namespaceId, options) => {
        const topic = model.catalog.find(topicRef(namespaceId, options.topic));
        return topic?.homes === undefined ? {} : this.#prepare(topic, options);
      },
      sought: (_from, topicId, group) => {
        const topic = model.catalog.byId(topicId);
        return topic && this.syncSeekCount(topic, group);
      },
    });
  }

  /**
   * Has the meta shard validate a subscription and create its group. Returns extra options for the
   * per-shard subscriptions. Any process can call it.
   */
  admit(namespaceId: number, options: EncodedSubscribeOptions): Promise<Admission> {
    return this.#service.call(META_SHARD, "admit", namespaceId, options);
  }

  /** Calls syncSeekCount() on the meta shard, from any process. */
  reportSeek(topicId: number, group: string): Promise<void> {
    return this.#service.call(META_SHARD, "sought", topicId, group);
  }

  /**
   * Creates the group on the shards that lack it. If no shard has it, `ifNew` is called first and
   * may throw.
   */
  async ensure(topic: Topic, name: string, ifNew?: () => Promise<void>): Promise<void> {
    checkWellFormedUnicode("Group", name);
    checkGroupName(name);
    if (this.#agreed.get(topic)?.has(name) === true) return;
    await this.#enqueue(topic, async () => {
      const found = await this.#find(topic, name);
      if (found.length === 0) await ifNew?.();
      const id = found[0]?.id ?? (await this.#newId());
      const group = { id, moves: Math.max(0, ...found.map(({ moves }) => moves)) };
      const put = shardsOfTopic(topic).map((shard) => {
        return this.#deps.topicParts.call(shard, "putGroup", topic.id, name, group);
      });
      await awaitAllWrites(put);
      this.#agreed.set(topic, (this.#agreed.get(topic) ?? new Set()).add(name));
    });
  }

  /**
   * Raises the group's count of seeks to the same value on all shards, because delivery ids contain
   * it. Each shard counts only the seeks on its own partitions.
   */
  syncSeekCount(topic: Topic, name: string): Promise<void> {
    this.#agreed.get(topic)?.delete(name);
    return this.ensure(topic, name);
  }

  remove<T>(topic: Topic, name: string, removeAll: () => Promise<T>): Promise<T> {
    return this.#enqueue(topic, () => {
      this.#agreed.get(topic)?.delete(name);
      return removeAll();
    });
  }

  async #prepare(topic: Topic, options: EncodedSubscribeOptions): Promise<Admission> {
    const { group, from, partition, replay } = toSubscribeRequest({ ...options, topic: topic.ref });
    const check = async (): Promise<void> => {
      const isOffset = typeof from === "object" && "offset" in from;
      if (isOffset && partition === undefined) await this.checkReached(topic, from.offset);
    };
    if (replay || (group === undefined && options.resumeId === undefined)) await check();
    if (group !== undefined) return this.ensure(topic, group, check).then(() => ({}));
    const name = randomName(this.#deps.random, "ephemeral");
    return { privateGroup: { name, id: await this.#newId() } };
  }

  /** Throws OUT_OF_RANGE unless some partition has reached `offset`. */
  async checkReached(topic: Topic, offset: number): Promise<void> {
    const { name, namespaceId } = topic;
    const requests = shardsOfTopic(topic).map((shard) => {
      return this.#deps.calls.call({ shard, namespaceId }, "listPartitions", [name]);
    });
    const ends = (await Promise.all(requests)).flat().map(({ partition, highWatermark }) => {
      return { topic, number: partition, nextOffset: highWatermark };
    });
    checkSeekOffset({ offset }, ends);
  }

  async #find(topic: Topic, name: string): Promise<GroupIdentity[]> {
    const { topicParts } = this.#deps;
    const requests = shardsOfTopic(topic).map((shard) =>
      topicParts.call(shard, "groups", topic.id),
    );
    return (await Promise.all(requests)).flatMap((groups) => groups.get(name) ?? []);
  }

  #newId(): Promise<number> {
    const { shard, model } = this.#deps;
    return shard.execute((tx) => {
      tx.useReserve();
      return model.catalog.nextGroupId(tx);
    });
  }

  #enqueue<T>(topic: Topic, change: () => Promise<T>): Promise<T> {
    const done = (this.#last.get(topic) ?? Promise.resolve()).then(change);
    this.#last.set(
      topic,
      done.catch(() => {}),
    );
    return done;
  }
}
