/**
 * Serves stale reads of topics from this node's replicas of their shards. See
 * node-stale-read-router.ts.
 */
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { eventOperationByName } from "../../engine/operations/event-operations.ts";
import type { OperationArguments } from "../../engine/operations/operation.ts";
import { topicMovedError } from "../../models/events/topics/topic.ts";
import { leaderOnlyError } from "../../shard/follower-shard.ts";
import type { NamespaceEventsApi } from "../../engine/events/events-service.ts";
import { BatchReader } from "./batches/batch-reader.ts";
import { replicaBatchSource } from "./batches/replica-batch-source.ts";
import { GroupIdentityCoordinator } from "./divided/group-identity-coordinator.ts";
import { createMetaShardEventsApi } from "./events-on-shards.ts";
import { TopicStreamService } from "./streams/topic-stream-service.ts";
import { serveDividedTopicShardCalls } from "./divided/divided-topic-shard-calls.ts";
import { PublishRouter } from "./publishing/publish-router.ts";
import { serveWebhookCalls, createRoutedWebhookStore } from "./routed-webhooks.ts";
import { isRemoteTopic, TopicLocationDirectory } from "./routing/topic-location-directory.ts";
import { serveTopicMonitorReads, ShardedTopicMonitorReader } from "./sharded-topic-reads.ts";
import { TopicCallDispatcher } from "./routing/topic-calls.ts";
import { EventStatisticsAggregator } from "./event-statistics-aggregator.ts";
import type { TopicRoutingDependencies } from "./routing/topic-dependencies.ts";
import { topicsByShard, partitionsOnShard, copyTopicLocation } from "./routing/topic-location.ts";
import type { TopicLocation } from "./routing/topic-location.ts";
import { TopicCallGate } from "./routing/topic-call-gate.ts";
import type { TopicCallScope } from "./routing/topic-call-gate.ts";

/**
 * The part of a topic that a shard has. `partitions` is undefined if the shard has the whole topic.
 */
export type TopicPartitions = readonly [topicId: number, partitions: readonly number[] | undefined];

/** The topics and partitions that each shard has, by shard number. */
type Shares = ReadonlyMap<number, readonly TopicPartitions[]>;

/**
 * Returns whether a call between processes only reads topics. Other calls must be refused, because
 * a replica that is the leader would execute them.
 */
export function isReadOnlyTopicCall(name: string, args: readonly unknown[]): boolean {
  if (name === "topics.call") {
    const [, call, given = []] = args as readonly [unknown, string, OperationArguments?];
    return call === "countsOfTopics" || !eventOperationByName(call).writes(given);
  }
  if (name === "topic reads.read") return args[0] !== "step";
  return /^(?:batch reads\.\w+|topics\.counts|webhooks\.list|topic streams\.(?:replay|end))$/.test(
    name,
  );
}

export class ReplicaTopicReader {
  /**
   * The expected locations of the topics that are not entirely on the meta shard. It is empty until
   * readAll() is called.
   */
  shares: Shares = new Map();
  readonly #deps: TopicRoutingDependencies & ReturnType<typeof offer>;
  readonly #service: ShardRpcClient<Pick<ReplicaTopicReader, "has">>;

  constructor(deps: TopicRoutingDependencies) {
    this.#deps = { ...deps, ...offer(deps) };
    this.#service = deps.links.offer("copied topics", {
      has: (_from, shares) => this.has(shares),
    });
  }

  /**
   * Returns whether this process's replica currently serves all of these topics, with exactly these
   * partitions.
   */
  has(shares: readonly TopicPartitions[]): boolean {
    const { model } = this.#deps;
    return shares.every(([id, partitions]) => {
      const topic = model.catalog.byId(id);
      if (topic === undefined || topic.away !== undefined || model.isUnloaded(topic)) return false;
      return String(topic.held) === String(partitions);
    });
  }

  /**
   * Returns an events API with which a follower of the meta shard reads the topics of all shards.
   */
  readAll(): {
    readonly events: NamespaceEventsApi;
    readonly counts: EventStatisticsAggregator["read"];
  } {
    const deps = this.#deps;
    const routes = new CheckedRoutes(deps, (topics) => this.#checkOf(topics));
    const refuse = (): never => {
      throw leaderOnlyError();
    };
    const others = {
      places: new TopicLocationDirectory(deps, routes),
      topicParts: serveDividedTopicShardCalls(deps),
    };
    const nothing = async (): Promise<void> => {};
    const placer = { gather: refuse, create: nothing, settled: nothing };
    const shared = { ...deps, ...others, routes, placer, checkCurrent: refuse };
    const router = new PublishRouter({ ...shared, check: refuse, create: nothing });
    const outboxes = { catchUp: nothing };
    const routing = { ...shared, router, outboxes, groups: new GroupIdentityCoordinator(shared) };
    deps.webhooks.store = createRoutedWebhookStore(routing, deps.webhookCalls);
    deps.monitors.useShardedReads(new ShardedTopicMonitorReader(routing));
    deps.shard.attach({ rebuild: () => this.#findLocations(routes) });
    this.#findLocations(routes);
    const events = createMetaShardEventsApi(routing, deps.events);
    return { events, counts: new EventStatisticsAggregator(shared).read };
  }

  #findLocations({ remoteTopics: placed }: TopicCallGate): void {
    const parted = Array.from(this.#deps.model.catalog.topics()).filter((each) => !each.isWhole);
    placed.clear();
    for (const topic of parted.filter(isRemoteTopic))
      placed.set(topic.id, copyTopicLocation(topic));
    this.shares = sharesOf(parted);
  }

  /**
   * Returns a function that rejects unless each of these topics (by default, all topics) is on the
   * replicas of the shards that the catalog now assigns it to.
   */
  #checkOf(topics: Topics): () => Promise<void> {
    const known = topics?.filter((topic) => topic !== undefined);
    const shares = known === undefined ? this.shares : sharesOf(known);
    return async () => {
      const requests = Array.from(shares, ([shard, own]) => this.#service.call(shard, "has", own));
      if ((await Promise.all(requests)).includes(false))
        throw topicMovedError(known?.[0]?.name ?? "");
    };
  }
}

type Topics = ReturnType<TopicCallScope["topics"]>;

/**
 * Verifies the topics' locations before and after each read. Stale reads are not paused during a
 * move, and a topic that has left a replica would look empty.
 */
class CheckedRoutes extends TopicCallGate {
  readonly #checkOf: (topics: Topics) => () => Promise<void>;

  constructor(deps: TopicRoutingDependencies, checkOf: (topics: Topics) => () => Promise<void>) {
    super(deps);
    this.#checkOf = checkOf;
  }

  override run<T>(scope: TopicCallScope, work: () => Promise<T>): Promise<T> {
    return super.run(scope, async () => {
      const check = this.#checkOf(scope.topics());
      // Start the location check and the read in the same tick, so that the locations cannot change
      // in between.
      const before = check();
      const done = work();
      await Promise.allSettled([before, done]);
      await before.then(check);
      return done;
    });
  }
}

function sharesOf(topics: readonly TopicLocation[]): Shares {
  const shares = Array.from(topicsByShard(topics), ([shard, own]) => {
    const shareOf = ({ id, homes }: TopicLocation): TopicPartitions => [
      id,
      homes && partitionsOnShard(homes, shard),
    ];
    return [shard, own.map(shareOf)] as const;
  });
  return new Map(shares);
}

function offer(deps: TopicRoutingDependencies) {
  return {
    batches: new BatchReader(deps, replicaBatchSource(deps)),
    calls: new TopicCallDispatcher(deps),
    streams: new TopicStreamService(deps),
    webhookCalls: serveWebhookCalls(deps),
    reads: serveTopicMonitorReads(deps),
  };
}
