/**
 * A subscription to a topic on any shards, made of one per-shard subscription on each. It follows
 * the topic: after a move it keeps all of its consumer's deliveries, and after a process restart it
 * resumes like a consumer that reconnects.
 *
 *   joining ──▶ joined ──partitions move, or a link closes──▶ joining … ──▶ ended
 */
import { toCronosError } from "../../../base/errors.ts";
import { shardDownError } from "../../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../../cluster/slot-map.ts";
import { decodeUnverifiedTopicPartition } from "../../../models/events/groups/delivery-id.ts";
import type { MemberStateForTopicMove } from "../../../models/events/groups/group.ts";
import { randomName } from "../../../models/events/groups/random-name.ts";
import type {
  EncodedEventsApi,
  EncodedSubscribeOptions,
  EncodedEventSubscriber,
  EncodedEventSubscription,
} from "../../../engine/events/encoded-events.ts";
import { topicRef } from "../../../models/events/messages/topic-ref.ts";
import { DeliveryQueue } from "./delivery-queue.ts";
import type { ShardSubscription } from "./delivery-queue.ts";
import type { GroupIdentityCoordinator } from "../divided/group-identity-coordinator.ts";
import type {
  TopicStreamService,
  TopicStreamMessage,
  SubscriptionCommand,
} from "./topic-stream-service.ts";
import type { TopicLocationDirectory } from "../routing/topic-location-directory.ts";
import type { TopicCallDispatcher } from "../routing/topic-calls.ts";
import type { TopicRoutingDependencies } from "../routing/topic-dependencies.ts";
import { shardOfPartition, shardsOfTopic } from "../routing/topic-location.ts";
import type { TopicLocation } from "../routing/topic-location.ts";
import type { TopicCallGate } from "../routing/topic-call-gate.ts";

export interface TopicStreamDependencies extends Pick<
  TopicRoutingDependencies,
  "model" | "clock" | "links" | "random" | "isCopy"
> {
  readonly routes: TopicCallGate;
  readonly places: TopicLocationDirectory;
  readonly streams: TopicStreamService;
  readonly calls: TopicCallDispatcher;
  readonly groups: GroupIdentityCoordinator;
  readonly namespaceId: number;
}

interface SubscriptionRequest {
  readonly options: EncodedSubscribeOptions;
  readonly subscriber: EncodedEventSubscriber;
  readonly events: Pick<EncodedEventsApi, "settleEncoded">;
  /** Whether a warning from a shard is passed on to the subscriber. */
  readonly isWarned: boolean;
}

export class CrossShardSubscription implements EncodedEventSubscription {
  subscriptionId: string;
  warning?: string;
  readonly #deps: TopicStreamDependencies;
  readonly #request: SubscriptionRequest;
  /** The per-shard subscriptions, by shard. */
  readonly #byShard = new Map<number, ShardSubscription>();
  readonly #queue: DeliveryQueue;
  #joining: Promise<void> | undefined;
  /**
   * This consumer's state, such as its unacknowledged deliveries, merged from the shards that have
   * stopped serving the topic for a move. It is passed on when resubscribing.
   */
  #moved: MemberStateForTopicMove | undefined;
  #topicId: number | undefined;
  #isOver = false;
  #credits: number | undefined;

  private constructor(deps: TopicStreamDependencies, wanted: SubscriptionRequest) {
    this.#deps = deps;
    this.#request = wanted;
    this.subscriptionId = wanted.options.subscriptionId ?? "";
    const isJoining = (): boolean => this.#joining !== undefined;
    this.#queue = new DeliveryQueue({ ...deps, ...wanted, legs: this.#byShard, isJoining });
  }

  static async open(
    deps: TopicStreamDependencies,
    wanted: SubscriptionRequest,
  ): Promise<CrossShardSubscription> {
    const subscription = new CrossShardSubscription(deps, wanted);
    await subscription.#join(wanted.options).catch((error: unknown) => {
      subscription.#stop();
      throw error;
    });
    deps.clock.soon(() => subscription.resume());
    return subscription;
  }

  ack(deliveryId: string): Promise<number> {
    return this.#request.events.settleEncoded(deliveryId, { ok: true });
  }

  nack(deliveryId: string, error: string): Promise<number> {
    return this.#request.events.settleEncoded(deliveryId, { ok: false, error });
  }

  resume(): void {
    this.#queue.resume();
  }

  allow(credits: number): void {
    this.#credits = credits;
    for (const shardSubscription of this.#byShard.values())
      shardSubscription.send(["allow", credits]);
  }

  occupied(handlers: number): void {
    this.#queue.occupy(handlers);
  }

  close(error?: string, heldIds?: readonly string[]): Promise<void> {
    return this.#leave(["close", error, heldIds]);
  }

  brokeOn(deliveryId: string, error: string): Promise<void> {
    return this.#leave(["brokeOn", deliveryId, error]);
  }

  async release(unsent?: readonly string[]): Promise<void> {
    if (unsent !== undefined) {
      this.#queue.stopPassing();
      // A shard sends nothing after this order, so all that was in flight is then in the queue.
      await this.#giveBack(unsent);
      await this.#giveBack(this.#queue.waitingIds);
    }
    return this.#leave(["release"]);
  }

  async #giveBack(deliveryIds: readonly string[]): Promise<void> {
    while (this.#joining !== undefined) await this.#joining;
    const { service } = this.#deps.streams;
    const order: SubscriptionCommand = ["giveBack", deliveryIds];
    const legs = [...this.#byShard.values()];
    await Promise.allSettled(legs.map(({ shard, id }) => service.call(shard, "order", id, order)));
  }

  resumeId(): string | undefined {
    return this.#queue.passedId;
  }

  /**
   * Whether this process subscribes directly on the topic's shards. If the meta shard still runs an
   * older CronosDB release, it must route the subscription instead.
   */
  get #isDirect(): boolean {
    return this.#deps.links.shardSupports(META_SHARD, "topicRouting");
  }

  readonly #topic = (): TopicLocation | undefined => {
    const { places, namespaceId } = this.#deps;
    return this.#isDirect ? places.find(namespaceId, this.#request.options.topic) : undefined;
  };

  async #join(options: EncodedSubscribeOptions): Promise<void> {
    const { places, namespaceId } = this.#deps;
    const isUnknown = this.#topic() === undefined;
    await this.#joinOnce(options).catch(async (error: unknown) => {
      const ref = topicRef(namespaceId, options.topic);
      if (!isUnknown || !(await places.wasCreated(ref, error))) throw error;
      this.#unsubscribeAll();
      await this.#joinOnce(options);
    });
  }

  #joinOnce(options: EncodedSubscribeOptions): Promise<void> {
    const { routes, groups, namespaceId } = this.#deps;
    return routes.run({ topics: () => [this.#topic()], isWait: !this.#isDirect }, async () => {
      const topic = this.#topic();
      if (topic?.homes === undefined) return this.#subscribeOnShards(options);
      await this.#subscribeOnShards({ ...options, ...(await groups.admit(namespaceId, options)) });
      if (options.replay === true && options.group)
        await groups.reportSeek(topic.id, options.group);
    });
  }

  /** Opens a per-shard subscription on each of the topic's shards that has none yet. */
  async #subscribeOnShards(options: EncodedSubscribeOptions): Promise<void> {
    const topic = this.#topic();
    const { moved } = options;
    // Without a link to the meta shard, an unknown topic may well exist.
    if (!topic && !this.#deps.links.linkToken(META_SHARD)) throw shardDownError(META_SHARD);
    if (this.#isDirect && this.#topicId !== undefined && topic?.id !== this.#topicId) {
      return this.#end(`Topic ${options.topic} was deleted`);
    }
    const shards = shardsOfTopic(topic, options.partition);
    const isShared = shards.length > 1;
    if (isShared) this.subscriptionId ||= randomName(this.#deps.random, "subscription");
    const homeOf = (id: string): number =>
      shardOfPartition(topic, decodeUnverifiedTopicPartition(id)?.partition);
    const heldIds = this.#queue.rearrange(moved?.heldIds ?? [], isShared ? homeOf : undefined);
    const opened = shards.flatMap((shard) => {
      if (this.#byShard.has(shard)) return [];
      const own = moved && { ...moved, heldIds: heldIds.filter((id) => homeOf(id) === shard) };
      return this.#subscribeOn(shard, { ...options, moved: own }, isShared);
    });
    await Promise.allSettled(opened);
    await Promise.all(opened);
    this.#topicId = (topic ?? this.#topic())?.id;
    return undefined;
  }

  async #subscribeOn(
    shard: number,
    given: EncodedSubscribeOptions,
    isShared: boolean,
  ): Promise<void> {
    const { streams, namespaceId } = this.#deps;
    const id = streams.newId();
    const shardSubscription: ShardSubscription = {
      id,
      shard,
      isOpen: false,
      unreadBytes: 0,
      occupied: this.#queue.occupiedFor(shard),
      forget: streams.listen(id, shard, (message) => this.#receive(shardSubscription, message)),
      send: (order) =>
        void (shardSubscription.isOpen && streams.service.notify(shard, "order", id, order)),
    };
    this.#byShard.set(shard, shardSubscription);
    const { origin } = this.#request.subscriber;
    const address = { id, namespaceId, origin, isShared, isDirect: this.#isDirect };
    const options = {
      ...given,
      subscriptionId: this.subscriptionId,
      occupied: shardSubscription.occupied,
    };
    const opened = await streams.service.call(shard, "subscribe", address, options);
    shardSubscription.isOpen = true;
    this.subscriptionId = opened.subscriptionId;
    if (this.#request.isWarned && opened.warning !== undefined) this.warning = opened.warning;
    if (given.moved === undefined) this.#queue.began(opened.resumeId);
    if (this.#credits !== undefined) shardSubscription.send(["allow", this.#credits]);
    this.#queue.shareHandlers();
  }

  #joinAgain(join: (options: EncodedSubscribeOptions) => Promise<void>): void {
    const resumeId = this.#queue.passedId;
    const again = { ...this.#request.options, replay: false, ...(resumeId && { resumeId }) };
    const joining = join(again)
      .catch((error: unknown) => this.#end(toCronosError(error).message, { isPassing: true }))
      .finally(() => this.#joining === joining && (this.#joining = undefined));
    this.#joining = joining;
  }

  #receive(from: ShardSubscription, message: TopicStreamMessage | undefined): void {
    if (message === undefined) return from.isOpen ? this.#lost(from.shard) : undefined;
    if (message[0] === "moved") return this.#hasMoved(from, message[1]);
    if (message[0] === "ended") return this.#end(message[1], message[2]);
    return this.#queue.receive(from, message);
  }

  /**
   * Saves the state of a per-shard subscription that a topic move has ended, and schedules
   * resubscribing. Once per move is enough, because both the source and the target shard stop
   * serving the topic before either resumes.
   */
  #hasMoved(shardSubscription: ShardSubscription, member: MemberStateForTopicMove): void {
    const before = this.#moved;
    const { routes, links } = this.#deps;
    shardSubscription.forget();
    this.#byShard.delete(shardSubscription.shard);
    this.#queue.receive(shardSubscription, ["holds", member.heldIds]);
    const heldIds = [...(before?.heldIds ?? []), ...member.heldIds];
    const hasAnswered = member.hasAnswered || before?.hasAnswered === true;
    this.#moved = { ...member, heldIds, hasAnswered };
    if (before !== undefined) return;
    const join = async (options: EncodedSubscribeOptions): Promise<void> => {
      const moved = this.#moved;
      this.#moved = undefined;
      if (moved === undefined) return undefined;
      // If one of the topic's shards is down, handle that as a lost link instead of subscribing,
      // because the move must not wait for its restart.
      const down = shardsOfTopic(this.#topic(), options.partition).find(
        (shard) => !links.linkToken(shard),
      );
      return down === undefined ? this.#subscribeOnShards({ ...options, moved }) : this.#lost(down);
    };
    this.#joinAgain((options) => routes.ahead(this.#topicId ?? 0, () => join(options)));
  }

  #lost(shard: number): void {
    const { heldIds, resumeId } = this.#request.options;
    // End the subscription if the consumer passed `heldIds` (its unacknowledged deliveries) or
    // `resumeId`. Such a consumer reconnects by itself, and knows best which events its handlers
    // have received.
    const comesBack = heldIds !== undefined || resumeId !== undefined;
    if (comesBack || this.#isOver || this.#deps.links.isClosed) {
      return this.#end(`The process of shard ${shard} has ended`, { isPassing: true });
    }
    // Forget the topic's id, which may change: a restart of the meta shard loses a topic that has
    // only consumers.
    if (shard === META_SHARD) this.#topicId = undefined;
    this.#unsubscribeAll();
    this.#queue.clear();
    return this.#joinAgain((options) => this.#join(options));
  }

  async #leave(order: SubscriptionCommand): Promise<void> {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#queue.close();
    const { service } = this.#deps.streams;
    // Repeat until all per-shard subscriptions are closed, because a topic move may meanwhile open
    // one on the new shard.
    for (const left = new Set<ShardSubscription>(); ;) {
      while (this.#joining !== undefined) await this.#joining;
      const shardSubscriptions = [...this.#byShard.values()].filter(
        (shardSubscription) => !left.has(shardSubscription),
      );
      if (shardSubscriptions.length === 0)
        return left.forEach((shardSubscription) => shardSubscription.forget());
      for (const shardSubscription of shardSubscriptions) left.add(shardSubscription);
      await Promise.allSettled(
        shardSubscriptions.map(({ shard, id }) => service.call(shard, "order", id, order)),
      );
    }
  }

  #end(reason: string, how?: { readonly isPassing: boolean }): void {
    const wasOver = this.#isOver;
    this.#stop();
    if (!wasOver) this.#request.subscriber.ended(reason, how);
  }

  #stop(): void {
    this.#isOver = true;
    this.#unsubscribeAll();
    this.#queue.close();
  }

  #unsubscribeAll(): void {
    for (const { id, shard, forget } of this.#byShard.values()) {
      forget();
      this.#deps.streams.service.notify(shard, "end", id);
    }
    this.#byShard.clear();
    this.#moved = undefined;
  }
}
