/**
 * The dependencies of the topic routing code: the local engine's services and the links to other
 * shards.
 */
import type { ShardLinkManager } from "../../../cluster/shard-link-manager.ts";
import type { EventsModel } from "../../../models/events/events-model.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Random } from "../../../ports/random.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { EngineMetrics } from "../../../engine/common/metrics.ts";
import type { EventsService } from "../../../engine/events/events-service.ts";
import type { MonitorService } from "../../../engine/monitor/monitor-service.ts";
import type { WebhookManager } from "../../../engine/webhooks/webhook-manager.ts";
import type { TopicLocks } from "./topic-locks.ts";
import type { CatalogFeed } from "../../links/catalog-feed.ts";
import type { TopicToBucketBindingManager } from "../../../engine/documents/bindings/binding-manager.ts";

export interface LocalEventDependencies {
  readonly shard: Shard;
  readonly model: EventsModel;
  /** The local events service, which does not route to other shards. */
  readonly events: EventsService;
  readonly monitors: Pick<MonitorService, "local" | "useShardedReads">;
  readonly webhooks: Pick<WebhookManager, "localStore" | "store" | "suspend" | "resume">;
  readonly bindings: TopicToBucketBindingManager;
  readonly metrics: EngineMetrics;
}

export interface TopicRoutingDependencies extends LocalEventDependencies {
  readonly clock: Clock;
  readonly random: Random;
  readonly links: ShardLinkManager;
  /** Whether `links` connects the replicas of one node, for stale reads. */
  readonly isCopy?: boolean;
  /**
   * The topics that prepared transactions have locked. Replicas that serve stale reads have none.
   */
  readonly heldTopics?: TopicLocks;
  /** Replicas that serve stale reads have no feed. */
  readonly feed?: CatalogFeed;
  readonly warn: (message: string) => void;
}
