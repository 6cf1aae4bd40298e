/** The calls that the meta shard makes to the shards of a divided topic. */
import type { ShardRpcClient } from "../../../cluster/shard-link-manager.ts";
import type { EventCreationOrder } from "../../../models/events/dedup/known-id.ts";
import type { Group } from "../../../models/events/groups/group.ts";
import { topicMovedError } from "../../../models/events/topics/topic.ts";
import type { Topic } from "../../../models/events/topics/topic.ts";
import { awaitPrepared } from "../routing/await-prepared.ts";
import type { TopicRoutingDependencies } from "../routing/topic-dependencies.ts";

/** Event ids, concatenated as UTF-8, with the end offset of each. */
export interface PackedEventIds {
  readonly bytes: Buffer;
  readonly ends: Uint32Array;
}

/** The fields of a group that must be equal on all shards, because delivery ids contain them. */
export type GroupIdentity = Pick<Group, "id" | "moves">;

export interface DividedTopicShardCalls {
  /**
   * Returns the positions of the ids that would be duplicates, or undefined if the topic does not
   * deduplicate.
   */
  known(topicId: number, ids: PackedEventIds): readonly number[] | undefined;
  /**
   * Returns, for each id, the creation order of the original event on this shard, whose receipt a
   * duplicate publish would get. The entry is undefined if there is none.
   */
  origins(topicId: number, ids: PackedEventIds): readonly (EventCreationOrder | undefined)[];
  /** The ids that have no event on this shard. */
  unknownIds(topicId: number, ids: readonly string[]): readonly string[];
  /**
   * Returns the topic's consumer groups by name, except the ephemeral groups that belong to a
   * single subscriber.
   */
  groups(topicId: number): ReadonlyMap<string, GroupIdentity>;
  /**
   * Creates the consumer group with the given identity if it is missing, without setting its read
   * positions in the partitions.
   */
  putGroup(topicId: number, name: string, group: GroupIdentity): void;
  /** Throws if a new group's name looks like a typo. See GroupAdmin.refuseMistyped(). */
  refuseMistyped(topicId: number, name: string): void;
}

export function serveDividedTopicShardCalls(
  deps: TopicRoutingDependencies,
): ShardRpcClient<DividedTopicShardCalls> {
  const { links, model, shard, events } = deps;
  const open = (topicId: number): Topic => {
    const topic = model.catalog.byId(topicId);
    if (topic === undefined || topic.away !== undefined) throw topicMovedError(topic?.name ?? "");
    return topic;
  };
  return links.offer<DividedTopicShardCalls>("topic parts", {
    known: async (_from, topicId, { bytes, ends }) => {
      await awaitPrepared(deps, [topicId]);
      // If backpressure is delaying earlier publishes, wait behind them, so that the duplicate
      // check sees their ids.
      const backpressure = shard.backpressure();
      if (backpressure !== undefined) await backpressure;
      const { ref, settings } = open(topicId);
      if (settings.dedupTtlMs === 0) return undefined;
      const known: number[] = [];
      for (let at = 0; at < ends.length; at++) {
        if (model.changes.isKnown(ref, bytes.subarray(ends[at - 1] ?? 0, ends[at]))) known.push(at);
      }
      return known;
    },
    origins: (_from, topicId, { bytes, ends }) => {
      const { ref } = open(topicId);
      return Array.from(ends, (end, at) => {
        return model.changes.originOf(ref, bytes.subarray(ends[at - 1] ?? 0, end));
      });
    },
    unknownIds: async (_from, topicId, ids) => {
      await awaitPrepared(deps, [topicId]);
      return model.changes.unknownIds(open(topicId).ref, ids);
    },
    groups: (_from, topicId) => {
      const shared = [...model.groups.of(open(topicId)).values()].filter((each) => !each.ephemeral);
      return new Map(shared.map(({ name, id, moves }) => [name, { id, moves }]));
    },
    putGroup: (...[, topicId, name, { id, moves }]) => {
      return shard.execute((tx) => {
        const group = model.groups.ensure(tx, open(topicId), { name, id, ephemeral: false });
        if (group.moves < moves) model.groups.setMoves(tx, group, moves);
      });
    },
    refuseMistyped: (_from, topicId, name) => {
      events.scope.parts.groups.refuseMistyped(name, open(topicId).ref);
    },
  });
}

export function packEventIds(ids: readonly Uint8Array[]): PackedEventIds {
  let end = 0;
  return {
    bytes: Buffer.concat(ids),
    ends: Uint32Array.from(ids, ({ length }) => (end += length)),
  };
}
