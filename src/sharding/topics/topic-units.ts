/**
 * Describes a topic to the load balancer, as one LoadUnit for each shard that has some of its
 * partitions.
 */
import type { Topic } from "../../models/events/topics/topic.ts";
import type { LoadUnit } from "../placement/next-move.ts";
import { partitionShardsOf, partitionsOn, shardsOfTopic } from "./topic-location.ts";

export interface BusyTopic {
  /** The number of events per second, which is assumed to be spread evenly over the partitions. */
  readonly load: number;
  readonly isDivisible: boolean;
  readonly mayMove: () => boolean;
  readonly move: (to: number, partitions: readonly number[]) => Promise<void>;
}

export function loadUnitsOfTopic(
  topic: Topic,
  { load, isDivisible, mayMove, move }: BusyTopic,
): LoadUnit[] {
  const homes = partitionShardsOf(topic);
  const partitionLoad = load / homes.length;
  const unitOf = (shard: number, partitions: readonly number[]): LoadUnit => ({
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
  return shardsOfTopic(topic).map((shard) => unitOf(shard, partitionsOn(homes, shard)));
}
