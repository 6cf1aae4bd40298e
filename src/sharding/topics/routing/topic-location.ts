/** Describes a topic's location: one shard, or a shard for each partition if it is divided. */
import { pushToMapList } from "../../../base/maps.ts";
import { META_SHARD } from "../../../cluster/slot-map.ts";
import type { Topic } from "../../../models/events/topics/topic.ts";

/** The name and location of a topic, which all processes know. */
export type TopicLocation = Readonly<
  Pick<Topic, "id" | "namespaceId" | "name" | "away" | "homes" | "isKeyless" | "awaited">
>;

/** Copies a topic's location into a plain object that can be sent to other processes. */
export function copyTopicLocation(topic: TopicLocation): TopicLocation {
  const { id, namespaceId, name, away, homes, isKeyless, awaited } = topic;
  return { id, namespaceId, name, away, homes, isKeyless, awaited };
}

/** Returns whether the topic has no shard yet. It gets one with its first event or setting. */
export function isUnassignedTopic(topic: TopicLocation | undefined): boolean {
  return topic === undefined || topic.awaited !== undefined;
}

/**
 * Returns the shard of a partition. An unknown partition maps to the shard of partition 0, and an
 * unknown topic to the meta shard.
 */
export function shardOfPartition(topic: TopicLocation | undefined, partition = 0): number {
  return topic?.homes?.[partition] ?? topic?.homes?.[0] ?? topic?.away ?? META_SHARD;
}

/** Returns the topic's distinct shards in partition order, or only the shard of `partition`. */
export function shardsOfTopic(
  topic: TopicLocation | undefined,
  partition?: number,
): readonly number[] {
  const homes = partition === undefined ? topic?.homes : undefined;
  return homes === undefined ? [shardOfPartition(topic, partition)] : [...new Set(homes)];
}

/** Returns the shard of each partition, even if the topic is not divided. */
export function shardOfEachPartition(topic: Topic): readonly number[] {
  return Array.from({ length: topic.settings.partitions }, (_, at) => shardOfPartition(topic, at));
}

export function partitionsOnShard(homes: readonly number[], shard: number): number[] {
  return homes.flatMap((home, partition) => (home === shard ? [partition] : []));
}

/**
 * Groups topics by shard, keeping their order. A divided topic is listed under each of its shards.
 */
export function topicsByShard<Place extends TopicLocation>(
  topics: Iterable<Place>,
): Map<number, Place[]> {
  const shards = new Map<number, Place[]>();
  for (const topic of topics) {
    for (const shard of shardsOfTopic(topic)) {
      pushToMapList(shards, shard, topic);
    }
  }
  return shards;
}
