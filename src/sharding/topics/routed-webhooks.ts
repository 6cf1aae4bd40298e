/**
 * Routes webhook calls to the right shard. A webhook is stored on the shard of its topic, whose
 * process sends the webhook's requests.
 */
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { WebhookRef, WebhookStore } from "../../engine/webhooks/webhook-manager.ts";
import { topicRef } from "../../models/events/messages/topic-ref.ts";
import type { EventRouterDependencies } from "./meta-shard-event-router.ts";
import type { TopicRoutingDependencies } from "./routing/topic-dependencies.ts";
import { shardOfPartition } from "./routing/topic-location.ts";
import type { TopicLocation } from "./routing/topic-location.ts";

export function serveWebhookCalls({
  links,
  webhooks: { localStore: own },
}: TopicRoutingDependencies): ShardRpcClient<WebhookStore> {
  return links.offer<WebhookStore>("webhooks", {
    list: (_from, namespaceId) => own.list(namespaceId),
    put: (_from, webhookRef, request) => own.put(webhookRef, request),
    delete: (_from, webhookRef) => own.delete(webhookRef),
  });
}

/**
 * Returns the meta shard's webhook store, which routes each call to the shard of the webhook's
 * topic.
 */
export function createRoutedWebhookStore(
  deps: EventRouterDependencies,
  service: ShardRpcClient<WebhookStore>,
): WebhookStore {
  const { routes, places, placer, links } = deps;
  const finder = (webhookRef: WebhookRef) => () =>
    places.find(webhookRef.namespaceId, webhookRef.topic);
  return {
    list: (namespaceId) => {
      return routes.run({ topics: () => undefined }, async () => {
        const lists = [META_SHARD, ...routes.others].map(async (shard) => {
          await links.whenUp(shard);
          return !links.shardSupports(shard, "topicRouting")
            ? []
            : service.call(shard, "list", namespaceId);
        });
        const idOf = (topic: string): number => places.find(namespaceId, topic)?.id ?? 0;
        return (await Promise.all(lists)).flat().sort((a, b) => idOf(a.topic) - idOf(b.topic));
      });
    },
    put: async (webhookRef, request) => {
      const topic = finder(webhookRef)();
      if (topic !== undefined) await placer.gather(topic);
      const put = (now?: TopicLocation) =>
        service.call(shardOfPartition(now), "put", webhookRef, request);
      const settled = () => placer.settled([topicRef(webhookRef.namespaceId, webhookRef.topic)]);
      return routes.at(finder(webhookRef), put).finally(settled);
    },
    delete: (webhookRef) => {
      return routes.at(finder(webhookRef), (topic) =>
        service.call(shardOfPartition(topic), "delete", webhookRef),
      );
    },
  };
}
