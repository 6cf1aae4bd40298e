/**
 * A subscription to a topic on any shards, with a *leg* on each. It goes on where the topic is:
 * after a move with all that its consumer has, and after the end of a process as a consumer that
 * connects again would.
 *
 *   joining ──▶ joined ──partitions move, or a link ends──▶ joining … ──▶ over
 */
import { toCronosError } from "../../base/errors.ts";
import { shardDown } from "../../cluster/links.ts";
import { META } from "../../cluster/slot-map.ts";
import { claimedOrigin } from "../../models/events/groups/delivery-id.ts";
import type { MovedMember } from "../../models/events/groups/group.ts";
import { newName } from "../../models/events/groups/new-name.ts";
import type {
  EncodedEventsApi,
  EncodedSubscribeOptions,
  EncodedSubscriber,
  EncodedSubscription,
} from "../../engine/events/encoded-events.ts";
import { topicRef } from "../../models/events/messages/topic-ref.ts";
import { DeliveryQueue } from "./delivery-queue.ts";
import type { Leg } from "./delivery-queue.ts";
import type { DividedGroups } from "./divided-groups.ts";
import type { HostedStreams, News, Order } from "./hosted-streams.ts";
import type { SharedPlaces } from "./shared-places.ts";
import type { TopicCalls } from "./topic-calls.ts";
import type { TopicParts } from "./topic-parts.ts";
import { shardOf, shardsOf } from "./topic-place.ts";
import type { TopicPlace } from "./topic-place.ts";
import type { TopicRoutes } from "./topic-routes.ts";

export interface StreamParts extends Pick<
  TopicParts,
  "model" | "clock" | "links" | "random" | "isCopy"
> {
  readonly routes: TopicRoutes;
  readonly places: SharedPlaces;
  readonly streams: HostedStreams;
  readonly calls: TopicCalls;
  readonly groups: DividedGroups;
  readonly namespaceId: number;
}

interface Wanted {
  readonly options: EncodedSubscribeOptions;
  readonly subscriber: EncodedSubscriber;
  readonly events: Pick<EncodedEventsApi, "settleEncoded">;
  /** It takes the warning of its leg. */
  readonly isWarned: boolean;
}

export class RoutedSubscription implements EncodedSubscription {
  subscriptionId: string;
  warning?: string;
  readonly #parts: StreamParts;
  readonly #wanted: Wanted;
  /** By shard. */
  readonly #legs = new Map<number, Leg>();
  readonly #queue: DeliveryQueue;
  #joining: Promise<void> | undefined;
  /** What legs had whose shards have closed the topic. */
  #moved: MovedMember | undefined;
  #topicId: number | undefined;
  #isOver = false;
  #credits: number | undefined;

  private constructor(parts: StreamParts, wanted: Wanted) {
    this.#parts = parts;
    this.#wanted = wanted;
    this.subscriptionId = wanted.options.subscriptionId ?? "";
    const isJoining = (): boolean => this.#joining !== undefined;
    this.#queue = new DeliveryQueue({ ...parts, ...wanted, legs: this.#legs, isJoining });
  }

  static async open(parts: StreamParts, wanted: Wanted): Promise<RoutedSubscription> {
    const subscription = new RoutedSubscription(parts, wanted);
    await subscription.#join(wanted.options).catch((error: unknown) => {
      subscription.#stop();
      throw error;
    });
    parts.clock.soon(() => subscription.resume());
    return subscription;
  }

  ack(deliveryId: string): Promise<number> {
    return this.#wanted.events.settleEncoded(deliveryId, { ok: true });
  }

  nack(deliveryId: string, error: string): Promise<number> {
    return this.#wanted.events.settleEncoded(deliveryId, { ok: false, error });
  }

  resume(): void {
    this.#queue.resume();
  }

  allow(credits: number): void {
    this.#credits = credits;
    for (const leg of this.#legs.values()) leg.tell(["allow", credits]);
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

  release(): Promise<void> {
    return this.#leave(["release"]);
  }

  resumeId(): string | undefined {
    return this.#queue.passedId;
  }

  /** A meta shard of the earlier release must be the only leg, and finds the topic itself. */
  get #isDirect(): boolean {
    return !this.#parts.places.runsEarlierRelease(META);
  }

  readonly #topic = (): TopicPlace | undefined => {
    const { places, namespaceId } = this.#parts;
    return this.#isDirect ? places.find(namespaceId, this.#wanted.options.topic) : undefined;
  };

  async #join(options: EncodedSubscribeOptions): Promise<void> {
    const { places, namespaceId } = this.#parts;
    const isUnknown = this.#topic() === undefined;
    await this.#joinOnce(options).catch(async (error: unknown) => {
      const ref = topicRef(namespaceId, options.topic);
      if (!isUnknown || !(await places.wasCreated(ref, error))) throw error;
      this.#dropLegs();
      await this.#joinOnce(options);
    });
  }

  #joinOnce(options: EncodedSubscribeOptions): Promise<void> {
    const { routes, groups, namespaceId } = this.#parts;
    return routes.run({ topics: () => [this.#topic()], isWait: !this.#isDirect }, async () => {
      const topic = this.#topic();
      if (topic?.homes === undefined) return this.#addLegs(options);
      await this.#addLegs({ ...options, ...(await groups.admit(namespaceId, options)) });
      if (options.replay === true && options.group) await groups.sought(topic.id, options.group);
    });
  }

  /** On the shards that lack one. */
  async #addLegs(options: EncodedSubscribeOptions): Promise<void> {
    const topic = this.#topic();
    const { moved } = options;
    // Without it no topic is known here.
    if (!this.#parts.links.to(META)) throw shardDown(META);
    if (this.#isDirect && this.#topicId !== undefined && topic?.id !== this.#topicId) {
      return this.#end(`Topic ${options.topic} was deleted`);
    }
    const shards = shardsOf(topic, options.partition);
    const isShared = shards.length > 1;
    if (isShared) this.subscriptionId ||= newName(this.#parts.random, "subscription");
    const homeOf = (id: string): number => shardOf(topic, claimedOrigin(id)?.partition);
    const heldIds = this.#queue.rearrange(moved?.heldIds ?? [], isShared ? homeOf : undefined);
    const opened = shards.flatMap((shard) => {
      if (this.#legs.has(shard)) return [];
      const own = moved && { ...moved, heldIds: heldIds.filter((id) => homeOf(id) === shard) };
      return this.#addLeg(shard, { ...options, moved: own }, isShared);
    });
    await Promise.allSettled(opened);
    await Promise.all(opened);
    this.#topicId = (topic ?? this.#topic())?.id;
    return undefined;
  }

  async #addLeg(shard: number, given: EncodedSubscribeOptions, isShared: boolean): Promise<void> {
    const { streams, namespaceId } = this.#parts;
    const id = streams.newId();
    const leg: Leg = {
      id,
      shard,
      isOpen: false,
      unreadBytes: 0,
      occupied: this.#queue.occupiedFor(shard),
      forget: streams.listen(id, shard, (news) => this.#hear(leg, news)),
      tell: (order) => void (leg.isOpen && streams.service.tell(shard, "order", id, order)),
    };
    this.#legs.set(shard, leg);
    const { origin } = this.#wanted.subscriber;
    const place = { id, namespaceId, origin, isShared, isDirect: this.#isDirect };
    const options = { ...given, subscriptionId: this.subscriptionId, occupied: leg.occupied };
    const opened = await streams.service.call(shard, "subscribe", place, options);
    leg.isOpen = true;
    this.subscriptionId = opened.subscriptionId;
    if (this.#wanted.isWarned && opened.warning !== undefined) this.warning = opened.warning;
    if (given.moved === undefined) this.#queue.began(opened.resumeId);
    if (this.#credits !== undefined) leg.tell(["allow", this.#credits]);
    this.#queue.shareHandlers();
  }

  #joinAgain(join: (options: EncodedSubscribeOptions) => Promise<void>): void {
    const resumeId = this.#queue.passedId;
    const again = { ...this.#wanted.options, replay: false, ...(resumeId && { resumeId }) };
    const joining = join(again)
      .catch((error: unknown) => this.#end(toCronosError(error).message, { isPassing: true }))
      .finally(() => this.#joining === joining && (this.#joining = undefined));
    this.#joining = joining;
  }

  #hear(from: Leg, news: News | undefined): void {
    if (news === undefined) return from.isOpen ? this.#lost(from.shard) : undefined;
    if (news[0] === "moved") return this.#hasMoved(from, news[1]);
    if (news[0] === "ended") return this.#end(news[1], news[2]);
    return this.#queue.hear(from, news);
  }

  /** A move closes the topic on its source and its target, before either opens it again. */
  #hasMoved(leg: Leg, member: MovedMember): void {
    const before = this.#moved;
    const { routes, links } = this.#parts;
    leg.forget();
    this.#legs.delete(leg.shard);
    this.#queue.hear(leg, ["holds", member.heldIds]);
    const heldIds = [...(before?.heldIds ?? []), ...member.heldIds];
    const hasAnswered = member.hasAnswered || before?.hasAnswered === true;
    this.#moved = { ...member, heldIds, hasAnswered };
    if (before !== undefined) return;
    const join = async (options: EncodedSubscribeOptions): Promise<void> => {
      const moved = this.#moved;
      this.#moved = undefined;
      if (moved === undefined) return undefined;
      // A process may have ended meanwhile; the move does not wait for the next one.
      const down = shardsOf(this.#topic(), options.partition).find((shard) => !links.to(shard));
      return down === undefined ? this.#addLegs({ ...options, moved }) : this.#lost(down);
    };
    this.#joinAgain((options) => routes.ahead(this.#topicId ?? 0, () => join(options)));
  }

  #lost(shard: number): void {
    const { heldIds, resumeId } = this.#wanted.options;
    // Such a consumer connects again, and knows better what its handlers have, or have had.
    const comesBack = heldIds !== undefined || resumeId !== undefined;
    if (comesBack || this.#isOver || this.#parts.links.isClosed) {
      return this.#end(`The process of shard ${shard} has ended`, { isPassing: true });
    }
    // A restart forgets a topic that only consumers have named.
    if (shard === META) this.#topicId = undefined;
    this.#dropLegs();
    this.#queue.clear();
    return this.#joinAgain((options) => this.#join(options));
  }

  async #leave(order: Order): Promise<void> {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#queue.close();
    const { service } = this.#parts.streams;
    // If the topic moves just now, it is left where it arrives.
    for (const left = new Set<Leg>(); ;) {
      while (this.#joining !== undefined) await this.#joining;
      const legs = [...this.#legs.values()].filter((leg) => !left.has(leg));
      if (legs.length === 0) return left.forEach((leg) => leg.forget());
      for (const leg of legs) left.add(leg);
      await Promise.allSettled(
        legs.map(({ shard, id }) => service.call(shard, "order", id, order)),
      );
    }
  }

  #end(reason: string, how?: { readonly isPassing: boolean }): void {
    const wasOver = this.#isOver;
    this.#stop();
    if (!wasOver) this.#wanted.subscriber.ended(reason, how);
  }

  #stop(): void {
    this.#isOver = true;
    this.#dropLegs();
    this.#queue.close();
  }

  #dropLegs(): void {
    for (const { id, shard, forget } of this.#legs.values()) {
      forget();
      this.#parts.streams.service.tell(shard, "end", id);
    }
    this.#legs.clear();
    this.#moved = undefined;
  }
}
