/** Sends the children of a large batch to the shards of their topics, before its commit. */
import { must } from "../../../base/assert.ts";
import type { ChildReservationCalls } from "../../../engine/library/reserved-batch.ts";
import { topicRefName, topicRefNamespaceId } from "../../../models/events/messages/topic-ref.ts";
import type { TopicRef } from "../../../models/events/messages/topic-ref.ts";
import { convertUnknownOutcomeToAbort } from "../../links/local-shard.ts";
import type { TopicCallGate } from "../routing/topic-call-gate.ts";
import type { TopicRoutingDependencies } from "../routing/topic-dependencies.ts";
import type { TopicLocationDirectory } from "../routing/topic-location-directory.ts";
import { shardsOfTopic } from "../routing/topic-location.ts";

interface Dependencies extends TopicRoutingDependencies {
  readonly routes: TopicCallGate;
  readonly places: TopicLocationDirectory;
}

interface ShardCalls {
  reserve(request: { topic: TopicRef; chunk: Uint8Array; key: string | undefined }): string;
  forget(key: string): void;
  published(topic: TopicRef): void;
}

export function routeChildReservations(deps: Dependencies): ChildReservationCalls {
  const { links, model, routes, places } = deps;
  const service = links.offer<ShardCalls>("batch children", {
    reserve: (_from, { topic, chunk, key }) => model.largeBatches.reserve(topic, chunk, key),
    forget: (_from, key) => model.largeBatches.release(key),
    published: (_from, topic) => model.largeBatches.backlog.whenPublished(topic),
  });
  /** The topic may move between two calls. The commit then conflicts, and is repeated. */
  const onShardOf = <T>(ref: TopicRef, call: (shard: number) => Promise<T>): Promise<T> => {
    const find = () => places.find(topicRefNamespaceId(ref), topicRefName(ref));
    return routes.at(find, (topic) => call(must(shardsOfTopic(topic)[0])));
  };
  const shardOfKey = new Map<string, number>();
  return {
    reserve: (ref, chunk, given) => {
      return onShardOf(ref, async (shard) => {
        const key = await service.call(shard, "reserve", { topic: ref, chunk, key: given });
        shardOfKey.set(key, shard);
        return key;
      }).catch((error: unknown) => Promise.reject(convertUnknownOutcomeToAbort(error)));
    },
    release: async (ref, key) => {
      try {
        await onShardOf(ref, (shard) => service.call(shard, "published", ref));
      } finally {
        service.notify(must(shardOfKey.get(key)), "forget", key);
        shardOfKey.delete(key);
      }
    },
  };
}
