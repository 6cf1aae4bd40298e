/**
 * Describes a topic to the load balancer, as one MovableUnit for each shard that has some of its
 * partitions.
 */
import type { Topic } from "../../models/events/topics/topic.ts";
import type { MovableUnit } from "../placement/next-move.ts";
import { shardOfEachPartition, partitionsOnShard, shardsOfTopic } from "./topic-location.ts";

export interface MovableTopicLoad {
  /** The number of events per second, which is assumed to be spread evenly over the partitions. */
  readonly load: number;
  readonly isDivisible: boolean;
  readonly mayMove: () => boolean;
  readonly move: (to: number, partitions: readonly number[]) => Promise<void>;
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
