/** Where a topic is: on one shard, or divided among several by its partitions. */
import { pushTo } from "../../base/maps.ts";
import { META } from "../../cluster/slot-map.ts";
import type { Topic } from "../../models/events/topics/topic.ts";

/** What all processes know of a topic. */
export type TopicPlace = Readonly<
  Pick<Topic, "id" | "namespaceId" | "name" | "away" | "homes" | "isKeyless" | "awaited">
>;

/** A copy, which is plain. */
export function placeOf(topic: TopicPlace): TopicPlace {
  const { id, namespaceId, name, away, homes, isKeyless, awaited } = topic;
  return { id, namespaceId, name, away, homes, isKeyless, awaited };
}

/** It gets its shard with its first event or setting. */
export function isNewTopic(topic: TopicPlace | undefined): boolean {
  return topic === undefined || topic.awaited !== undefined;
}

/** The shard of a partition. What does not exist is refused where the first one is. */
export function shardOf(topic: TopicPlace | undefined, partition = 0): number {
  return topic?.homes?.[partition] ?? topic?.homes?.[0] ?? topic?.away ?? META;
}

/** Each once, in the order of their first partitions. */
export function shardsOf(topic: TopicPlace | undefined, partition?: number): readonly number[] {
  const homes = partition === undefined ? topic?.homes : undefined;
  return homes === undefined ? [shardOf(topic, partition)] : [...new Set(homes)];
}

/** The shard of each partition, also if all are on one. */
export function homesOf(topic: Topic): readonly number[] {
  return Array.from({ length: topic.settings.partitions }, (_, at) => shardOf(topic, at));
}

export function partitionsOn(homes: readonly number[], shard: number): number[] {
  return homes.flatMap((home, partition) => (home === shard ? [partition] : []));
}

/** The topics by the shards that have something of them, in order. */
export function byShard<Place extends TopicPlace>(topics: Iterable<Place>): Map<number, Place[]> {
  const shards = new Map<number, Place[]>();
  for (const topic of topics) {
    for (const shard of shardsOf(topic)) {
      pushTo(shards, shard, topic);
    }
  }
  return shards;
}
