/**
 * Describes a topic to the load balancer, as one MovableUnit for each shard that has some of its
 * partitions.
 */
import type { Topic } from "../../../models/events/topics/topic.ts";
import type { MovableUnit } from "../../placement/next-move.ts";
import type { LoadCollector } from "../../placement/load-collector.ts";
import { topicIndivisibleReason } from "./topic-copier.ts";
import type { TopicRoutingDependencies } from "../routing/topic-dependencies.ts";
import {
  shardOfEachPartition,
  partitionsOnShard,
  shardsOfTopic,
} from "../routing/topic-location.ts";

export interface MovableTopicLoad {
  /** The number of events per second, which is assumed to be spread evenly over the partitions. */
  readonly load: number;
  readonly isDivisible: boolean;
  readonly mayMove: () => boolean;
  readonly move: (to: number, partitions: readonly number[]) => Promise<void>;
}

/** Counts the events that are published on this shard. */
export function countTopicLoads(deps: TopicRoutingDependencies, loads: LoadCollector): void {
  const { model } = deps;
  model.onPublished = (topicId, events) => void (loads.of("topic", topicId).operations += events);
  loads.beforeReport.push(() => {
    for (const [topicId, usage] of loads.counted("topic")) {
      const topic = usage.operations > 0 ? model.catalog.byId(topicId) : undefined;
      if (topic === undefined) continue;
      // With partition keys, checking for duplicate ids would cost the meta shard as much as
      // dividing saves.
      usage.isIndivisible = !topic.isKeyless || topicIndivisibleReason(deps, topic) !== undefined;
    }
  });
}

export function movableUnitsOfTopic(
  topic: Topic,
  { load, isDivisible, mayMove, move }: MovableTopicLoad,
): MovableUnit[] {
  const homes = shardOfEachPartition(topic);
  const partitionLoad = load / homes.length;
  const unitOf = (shard: number, partitions: readonly number[]): MovableUnit => ({
    id: `topic ${topic.id}`,
    shard,
    load: partitionLoad * partitions.length,
    mayMove,
    move: (to) => move(to, partitions),
    part: (wanted) => {
      const count = Math.round(wanted / partitionLoad);
      return isDivisible && count > 0 ? unitOf(shard, partitions.slice(-count)) : undefined;
    },
  });
  return shardsOfTopic(topic).map((shard) => unitOf(shard, partitionsOnShard(homes, shard)));
}
