/**
 * Builds the events API of a sharded database from the operation table. Each entry specifies where
 * its operation runs; nothing falls back to the local shard.
 */
import { assert } from "../../base/assert.ts";
import type { EventsService, NamespaceEventsApi } from "../../engine/events/events-service.ts";
import { eventOperations } from "../../engine/operations/event-operations.ts";
import type { EventOperation } from "../../engine/operations/define-event-operation.ts";
import { createApiFromOperations, createMethodInvoker } from "../../engine/operations/operation.ts";
import { DirectToShardEventCalls } from "./direct-events.ts";
import type { DirectEventCallDependencies } from "./direct-events.ts";
import { MetaShardEventRouter } from "./meta-shard-event-router.ts";
import type { EventRouterDependencies } from "./meta-shard-event-router.ts";
import type { TopicCallArguments, TopicCallName } from "./routing/topic-calls.ts";
import type { RunsApi } from "../../engine/events/runs-api.ts";

const routedApi = createApiFromOperations<
  NamespaceEventsApi,
  DirectToShardEventCalls,
  EventOperation
>(eventOperations, (name, { at, topics }) => {
  const call = createMethodInvoker(name);
  if (at === "local") return ({ local }, args) => call(local, args);
  if (at === "run") {
    return (router, args) =>
      router.atRun(name as keyof RunsApi, args as TopicCallArguments<keyof RunsApi>);
  }
  if (at === "topic") {
    return async (router, args) => {
      return router.at(
        topics(args)[0],
        name as TopicCallName,
        args as TopicCallArguments<TopicCallName>,
      );
    };
  }
  const { prototype } = at === "any" ? DirectToShardEventCalls : MetaShardEventRouter;
  assert(name in prototype, `The router must have the method ${name}`);
  return (router, args) => {
    if (name in router) return call(router, args);
    assert(at === "custom", `${name}() must be called on the meta shard`);
    const [topic] = topics(args);
    const named = [name as TopicCallName, args as TopicCallArguments<TopicCallName>] as const;
    return topic === undefined ? router.atAllTopics(...named) : router.at(topic, ...named);
  };
});

/** Returns the meta shard's events API, which routes every operation to its topic. */
export function createMetaShardEventsApi(
  deps: EventRouterDependencies,
  local: EventsService,
): NamespaceEventsApi {
  const router = new MetaShardEventRouter(deps, local);
  return scoped(routedApi(router), router, (other) => createMetaShardEventsApi(deps, other));
}

/** Returns the events API of the other shards, which lacks the "meta" operations. */
export function createNonMetaShardEventsApi(
  deps: DirectEventCallDependencies,
  local: EventsService,
): NamespaceEventsApi {
  const router = new DirectToShardEventCalls(deps, local);
  return scoped(routedApi(router), router, (other) => createNonMetaShardEventsApi(deps, other));
}

/**
 * Completes `events` with the members that the `eventOperations` table does not define, such as
 * inNamespace().
 */
function scoped(
  events: NamespaceEventsApi,
  router: DirectToShardEventCalls,
  over: (local: EventsService) => NamespaceEventsApi,
): NamespaceEventsApi {
  const { local } = router;
  const members: Omit<NamespaceEventsApi, keyof typeof eventOperations> = {
    scope: local.scope,
    inNamespace: (namespaceId, path) => over(local.inNamespace(namespaceId, path)),
    withTopics: (isVisible) => over(local.withTopics(isVisible)),
    topicOfDelivery: (deliveryId) => router.topicOfDelivery(deliveryId),
    counts: () => local.counts(),
    countsOfTopics: () => router.countsOfTopics(),
  };
  return Object.assign(events, members);
}
