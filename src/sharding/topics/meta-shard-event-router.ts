/** Implements the event operations that need custom routing on the meta shard. */
import { isCronosError } from "../../base/errors.ts";
import { awaitAllWrites } from "../../base/outcome.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { EventsService } from "../../engine/events/events-service.ts";
import { topicRef } from "../../models/events/messages/topic-ref.ts";
import type { Topic } from "../../models/events/topics/topic.ts";
import type {
  EncodedSubscribeOptions,
  EncodedEventSubscriber,
} from "../../engine/events/encoded-events.ts";
import { subscribeUntilReplaced } from "../../engine/events/replaced-namespace.ts";
import type { EventCounts } from "../../engine/events/event-counts.ts";
import { DirectToShardEventCalls } from "./direct-events.ts";
import type { DirectEventCallDependencies } from "./direct-events.ts";
import { DividedTopicFanOut } from "./divided/divided-topic.ts";
import type { DividedTopicDependencies } from "./divided/divided-topic.ts";
import { sumFields, mergeByKey, mergeGroupInfo, mergeTopicInfo } from "./divided/merge-results.ts";
import type { NewTopicPlacer } from "./moves/new-topic-placer.ts";
import type { OutboxSender } from "./transactions/outbox-sender.ts";
import { CrossShardSubscription } from "./streams/cross-shard-subscription.ts";
import type { TopicCallArguments, TopicCallName, TopicCallResult } from "./routing/topic-calls.ts";
import {
  topicsByShard,
  isUnassignedTopic,
  shardOfPartition,
  shardsOfTopic,
} from "./routing/topic-location.ts";
import type { MovableTopics } from "./moves/movable-topics.ts";
import type { RunsApi } from "../../engine/events/runs-api.ts";
import { requestWithCallerTrace } from "../../engine/events/run-trace.ts";
import { runOperations } from "../../engine/operations/run-operations.ts";

export interface EventRouterDependencies
  extends DirectEventCallDependencies, Pick<DividedTopicDependencies, "topicParts"> {
  readonly placer: Pick<MovableTopics, "gather"> & Pick<NewTopicPlacer, "create" | "settled">;
  readonly outboxes: Pick<OutboxSender, "catchUp">;
}

type Listing = "listTopics" | "listGroups" | "getGroup" | "listPartitions";

/** Has a method for each operation that the operation table marks as "custom" or "meta". */
export class MetaShardEventRouter extends DirectToShardEventCalls {
  readonly #deps: EventRouterDependencies;

  constructor(deps: EventRouterDependencies, local: EventsService) {
    super(deps, local);
    this.#deps = deps;
  }

  async cancel(...args: TopicCallArguments<"cancelEvents">) {
    return (await this.at(args[0].topic, "cancelEvents", args)).changed;
  }

  async reschedule(...args: TopicCallArguments<"rescheduleEvents">) {
    return (await this.at(args[0].topic, "rescheduleEvents", args)).changed;
  }

  async deleteTopic(name: string) {
    const topic = this.#find(name);
    const isElsewhere = topic?.isWhole === false;
    // First deliver the queued messages between shards (the outboxes). They may report that jobs of
    // a batch have finished, which would otherwise be counted as deleted.
    if (isElsewhere) await this.#deps.outboxes.catchUp();
    const wasThere = await this.local.deleteTopic(name);
    // Wait until all processes know of the deletion, so that none routes a new topic of this name
    // to the old shards.
    if (isElsewhere) await this.#deps.places.forgotten(topic);
    return wasThere;
  }

  async limitGroup(...args: TopicCallArguments<"limitGroup">) {
    const topic = this.#find(args[1]);
    // Consolidate a divided topic on one shard before setting group limits, because they apply
    // across all partitions.
    const isLimited = Object.keys(args[2] ?? {}).length > 0;
    if (topic?.homes !== undefined && isLimited) await this.#deps.placer.gather(topic);
    return this.at(args[1], "limitGroup", args);
  }

  async schedule(...args: TopicCallArguments<"schedule">) {
    const topic = this.#find(args[0].topic);
    if (topic !== undefined) await this.#deps.placer.gather(topic);
    return this.at(args[0].topic, "schedule", args);
  }

  async listSchedules(topic?: string) {
    if (topic !== undefined) return this.at(topic, "listSchedules", [topic]);
    const [own, others] = await this.#everywhere("listSchedules", []);
    const idOf = (name: string): number => this.#find(name)?.id ?? 0;
    return [...own, ...others.flat()].sort((a, b) => idOf(a.topic) - idOf(b.topic));
  }

  override async setFailurePolicy(...[name, policy]: TopicCallArguments<"setFailurePolicy">) {
    const target = policy.deadLetterTopic;
    // During a rolling upgrade, bring the topic and its dead letter topic to the same shard,
    // because the older release cannot send dead letters between shards.
    for (const each of target && !this.#deps.links.supports("topicRouting") ? [name, target] : []) {
      const topic = this.#find(each);
      if (topic !== undefined) await this.#deps.placer.gather(topic);
    }
    await this.at(name, "setFailurePolicy", [name, policy]);
    if (target === undefined) return;
    if (isUnassignedTopic(this.#find(target))) {
      await this.configureTopic(target, {}).catch((error: unknown) => {
        // A worker must be able to start on a full disk. The first dead letter creates the topic.
        if (!isCronosError(error, "DISK_FULL")) throw error;
      });
    } else await this.#deps.placer.settled([topicRef(this.#namespaceId, target)]);
  }

  async configureTopic(...[name, settings]: TopicCallArguments<"configureTopic">) {
    const ref = topicRef(this.#namespaceId, name);
    if (isUnassignedTopic(this.#find(name))) await this.#deps.placer.create([ref], settings);
    return this.at(name, "configureTopic", [name, settings]);
  }

  /** Like at(), but first moves the topic if the operation cannot run where the topic is now. */
  override async atRun<Name extends keyof RunsApi>(
    name: Name,
    [request]: TopicCallArguments<Name>,
  ): Promise<TopicCallResult<Name>> {
    const { routes, links, placer } = this.#deps;
    const { topics, merge } = runOperations[name];
    const [topicName] = topics([request]);
    const args = [requestWithCallerTrace(name, request)] as TopicCallArguments<Name>;
    const scope = { topics: () => [this.#find(topicName)] };
    for (;;) {
      // A move that is under way may divide the topic.
      while (routes.mustWait(scope)) await routes.run(scope, async () => {});
      const topic = this.#find(topicName);
      const isOnOlderShard = shardsOfTopic(topic).some(
        (shard) => !links.shardSupports(shard, "topicRouting"),
      );
      const mustMove = isOnOlderShard || (topic?.homes !== undefined && merge === undefined);
      const move = topic !== undefined && mustMove ? placer.gather(topic) : undefined;
      if (move === undefined) return this.at(topicName, name, args);
      await move;
    }
  }

  override async subscribeEncoded(
    options: EncodedSubscribeOptions,
    subscriber: EncodedEventSubscriber,
  ) {
    const deps = this.streamParts;
    const { parts: own, isVisible } = this.scope;
    const warning = own.topics.typoWarning(topicRef(deps.namespaceId, options.topic), isVisible);
    return subscribeUntilReplaced(this.scope, subscriber, async (receiver) => {
      const wanted = { options, subscriber: receiver, events: this, isWarned: false };
      const opened = await CrossShardSubscription.open(deps, wanted);
      if (warning !== undefined) opened.warning = warning;
      return opened;
    });
  }

  async listTopics() {
    return mergeByKey(await this.#list("listTopics", []), ({ topic }) => topic, mergeTopicInfo);
  }

  async getGroup(group: string) {
    return mergeByKey(await this.#list("getGroup", [group]), ({ topic }) => topic, mergeGroupInfo);
  }

  async listGroups(topic?: string) {
    if (topic !== undefined) return this.at(topic, "listGroups", [topic]);
    const parts = await this.#list("listGroups", []);
    return mergeByKey(parts, (each) => [each.topic, each.group], mergeGroupInfo);
  }

  async listPartitions(topic?: string) {
    if (topic === undefined) return this.#list("listPartitions", []);
    return this.at(topic, "listPartitions", [topic]);
  }

  async schedulerStatus(partition?: number) {
    const [own, others] = await this.#everywhere("schedulerStatus", [partition]);
    return sumFields(own, others, ["pending", "ready"]);
  }

  async runRetention(...[options = {}]: TopicCallArguments<"runRetention">) {
    if (options.topic !== undefined) return this.at(options.topic, "runRetention", [options]);
    const [own, others] = await this.#everywhere("runRetention", [options]);
    return sumFields(own, others, ["eventsRemoved", "bytesFreed", "eventsHeldBack"]);
  }

  override async countsOfTopics(): Promise<EventCounts> {
    const [own, others] = await this.#everywhere("countsOfTopics", []);
    return sumFields(own, others, summedEventCountNames);
  }

  get #namespaceId(): number {
    return this.scope.namespaceId();
  }

  /**
   * Looks up a topic. An invalid name returns undefined, so the call runs on the meta shard, which
   * rejects it.
   */
  #find(name: unknown): Topic | undefined {
    if (typeof name !== "string") return undefined;
    return this.#deps.model.catalog.find(topicRef(this.#namespaceId, name));
  }

  override at<Name extends TopicCallName>(
    topic: string | undefined,
    name: Name,
    args: TopicCallArguments<Name>,
  ) {
    const work = async (found: Topic | undefined): Promise<TopicCallResult<Name>> => {
      if (found?.homes === undefined) return this.on(shardOfPartition(found), name, args);
      const divided = new DividedTopicFanOut(found, { ...this.#deps, on: this.on.bind(this) });
      return divided.run(name, args) as Promise<TopicCallResult<Name>>;
    };
    const isNew = typeof topic === "string" && isUnassignedTopic(this.#find(topic));
    const done = this.#deps.routes.at(() => this.#find(topic), work);
    if (!isNew) return done;
    const ref = topicRef(this.#namespaceId, topic);
    return done.finally(() => this.#deps.placer.settled([ref]));
  }

  /**
   * Runs a call on the meta shard, and on every other shard that has visible topics of the
   * namespace.
   */
  #everywhere<Name extends TopicCallName>(name: Name, args: TopicCallArguments<Name>) {
    const { routes, model, calls, links } = this.#deps;
    return routes.run({ topics: () => undefined }, async () => {
      const namespaceId = this.#namespaceId;
      const remote = [...routes.remoteTopics.keys()].flatMap((id) => model.catalog.byId(id) ?? []);
      const shown = remote.filter((topic) => {
        return topic.namespaceId === namespaceId && this.scope.isVisible?.(topic.name) !== false;
      });
      const elsewhere = [...topicsByShard(shown)].filter(([shard]) => shard !== META_SHARD);
      const others = elsewhere.map(async ([shard, topics]) => {
        await links.whenUp(shard);
        return calls.call(
          { shard, namespaceId, topics: topics.map((each) => each.name) },
          name,
          args,
        );
      });
      const own = this.on(META_SHARD, name, args);
      if (name === "runRetention") await awaitAllWrites([own, ...others]);
      return Promise.all([own, Promise.all(others)]);
    });
  }

  /**
   * Collects a listing from all shards, in the meta shard's order of topics. The entries that
   * several shards return for one divided topic are not merged.
   */
  async #list<Name extends Listing>(name: Name, args: TopicCallArguments<Name>) {
    type Item = TopicCallResult<Name>[number];
    const [own, others] = await this.#everywhere(name, args);
    const theirs = (others as readonly (readonly Item[])[]).flat();
    if (theirs.length === 0) return own;
    const isClosed = (topic: string): boolean => this.#find(topic)?.away !== undefined;
    const topics = this.#deps.model.catalog.topicsIn(this.#namespaceId);
    const positions = new Map(Array.from(topics, (topic, at) => [topic.name, at]));
    const positionOf = ({ topic }: Item): number => positions.get(topic) ?? 0;
    const ours = (own as readonly Item[]).filter(({ topic }) => !isClosed(topic));
    const numberOf = (item: Item): number => ("partition" in item ? item.partition : 0);
    const all = [...ours, ...theirs];
    return all.sort((a, b) => positionOf(a) - positionOf(b) || numberOf(a) - numberOf(b)) as Item[];
  }
}

/**
 * The counts that are summed over all shards. The meta shard knows the remaining counts by itself.
 */
export const summedEventCountNames = [
  "subscriptions",
  "schedules",
  "eventsPending",
  "eventsReady",
  "eventsInFlight",
  "deadLetters",
] as const;
