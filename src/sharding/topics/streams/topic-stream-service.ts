/**
 * Runs subscriptions, polls, replays and watches (together called *streams*) on the shard of their
 * topic, on behalf of any process. The requesting process assigns each stream an id, and the stream
 * ends when the link to that process closes.
 */
import { CronosError } from "../../../base/errors.ts";
import type { ShardRpcClient } from "../../../cluster/shard-link-manager.ts";
import { META_SHARD, SHARDS_MAX } from "../../../cluster/slot-map.ts";
import type { MemberStateForTopicMove } from "../../../models/events/groups/group.ts";
import type { EventActivityNotice } from "../../../models/events/history/topic-watchers.ts";
import { topicRef } from "../../../models/events/messages/topic-ref.ts";
import type {
  EncodedDelivery,
  EncodedEvent,
  EncodedSubscribeOptions,
  EncodedEventSubscriber,
  EncodedEventSubscription,
} from "../../../engine/events/encoded-events.ts";
import type { EventPollOptions } from "../../../engine/events/event-poll.ts";
import type { ReplayOptions } from "../../../engine/events/events-api.ts";
import type { EventsService, NamespaceEventsApi } from "../../../engine/events/events-service.ts";
import { awaitPrepared } from "../routing/await-prepared.ts";
import type { TopicRoutingDependencies } from "../routing/topic-dependencies.ts";

/** The maximum bytes of events in flight to one subscriber. */
const WINDOW_BYTES = 1024 * 1024;
const REPLAY_PAGE = { events: 1_000, bytes: 512 * 1024 } as const;

export interface TopicStreamAddress {
  readonly id: number;
  readonly namespaceId: number;
}

/** A command from the subscriber's process to its subscription on a shard. */
export type SubscriptionCommand =
  | readonly ["allow" | "occupied" | "read", count: number]
  | readonly ["close", error: string | undefined, heldIds?: readonly string[] | undefined]
  | readonly ["brokeOn", deliveryId: string, error: string]
  | readonly ["giveBack", deliveryIds: readonly string[]]
  | readonly ["release"];

/** A message from a stream to the process that opened it. */
export type TopicStreamMessage =
  | readonly ["deliver", delivery: EncodedDelivery, resumeId: string | undefined]
  | readonly ["revoked", deliveryId: string, reason: string]
  /**
   * "holds" lists the unacknowledged deliveries that the subscription starts with, and "dropped"
   * reports one that is no longer outstanding. Both are sent only if the subscription spans several
   * shards.
   */
  | readonly ["holds", deliveryIds: readonly string[]]
  | readonly ["dropped", deliveryId: string]
  | readonly ["moved", member: MemberStateForTopicMove]
  | readonly ["notice", notice: EventActivityNotice]
  | readonly ["ended", reason: string, how?: { readonly isPassing: boolean } | undefined];

interface SubscriptionAddress extends TopicStreamAddress, Pick<EncodedEventSubscriber, "origin"> {
  readonly isShared: boolean;
  /**
   * Whether the subscriber's process routes to each shard itself. A process on an older CronosDB
   * release omits this, and relies on the meta shard to route.
   */
  readonly isDirect?: boolean;
}

export interface TopicStreamCalls {
  subscribe(
    address: SubscriptionAddress,
    options: EncodedSubscribeOptions,
  ): Record<"resumeId" | "warning", string | undefined> & { readonly subscriptionId: string };
  order(id: number, order: SubscriptionCommand): void;
  /**
   * Polls the topic for events. Returns undefined if this shard stopped serving the topic for a
   * move before any arrived.
   */
  take(
    address: TopicStreamAddress,
    options: EventPollOptions,
  ): readonly EncodedDelivery[] | undefined;
  /**
   * Returns the next page of a replay, which is empty at the end. Only the first call passes
   * `options`.
   */
  replay(address: TopicStreamAddress, options?: ReplayOptions): readonly EncodedEvent[];
  watch(id: number, topicId: number): void;
  end(id: number): void;
  news(id: number, message: TopicStreamMessage): void;
}

interface Hosted {
  end(): void;
  order?(order: SubscriptionCommand): Promise<void> | void;
  page?(): Promise<readonly EncodedEvent[]>;
}

export class TopicStreamService {
  readonly service: ShardRpcClient<TopicStreamCalls>;
  /**
   * The meta shard's routed events API, for subscribers that do not route themselves. See
   * SubscriptionAddress.isDirect.
   */
  routed: NamespaceEventsApi | undefined;
  /**
   * The listener and the hosting shard of each stream that this process has opened, by stream id.
   */
  readonly #listeners = new Map<
    number,
    { shard: number; hear: (message?: TopicStreamMessage) => void }
  >();
  readonly #hosted = new Map<number, Hosted>();
  readonly #deps: TopicRoutingDependencies;
  #lastId = 0;

  constructor(deps: TopicRoutingDependencies) {
    const { links } = deps;
    this.#deps = deps;
    this.service = links.offer<TopicStreamCalls>("topic streams", {
      subscribe: (from, address, options) => this.#subscribe(from, address, options),
      order: (_from, id, order) => this.#hosted.get(id)?.order?.(order),
      take: (_from, address, options) => {
        const take = () => this.#take(address, options);
        // A poll that waits is like a subscription: it gets the events when they arrive.
        return options.waitMs > 0 ? take() : this.#afterPrepared(address, options.topic, take);
      },
      replay: (_from, address, options) => {
        const read = () => this.#replay(address, options);
        return options === undefined ? read() : this.#afterPrepared(address, options.topic, read);
      },
      watch: (_from, id, topicId) => this.#watch(id, topicId),
      end: (_from, id) => this.#end(id),
      news: (_from, id, message) => this.#listeners.get(id)?.hear(message),
    });
    links.onDown((shard) => {
      for (const id of this.#hosted.keys()) if (requesterOf(id) === shard) this.#end(id);
      for (const listener of Array.from(this.#listeners.values())) {
        if (listener.shard === shard) listener.hear();
      }
    });
  }

  newId(): number {
    return ++this.#lastId * SHARDS_MAX + this.#deps.links.own;
  }

  /**
   * Registers a stream's listener, which is called without an argument if the link closes. Returns
   * a function that removes it.
   */
  listen(id: number, shard: number, receive: (message?: TopicStreamMessage) => void): () => void {
    this.#listeners.set(id, { shard, hear: receive });
    return () => void this.#listeners.delete(id);
  }

  #end(id: number): void {
    this.#hosted.get(id)?.end();
    this.#hosted.delete(id);
  }

  #send(id: number, ...message: TopicStreamMessage): void {
    this.service.notify(requesterOf(id), "news", id, message);
  }

  #eventsOf({ namespaceId }: TopicStreamAddress, topic: string): EventsService {
    this.#deps.model.catalog.findOpen(topicRef(namespaceId, topic));
    return this.#deps.events.inNamespace(() => namespaceId);
  }

  /** Begins a stream after the prepared transactions. It is empty if it ends before that. */
  async #afterPrepared<T>(
    { id, namespaceId }: TopicStreamAddress,
    name: string,
    begin: () => Promise<T>,
  ): Promise<T | []> {
    const topic = this.#deps.model.catalog.find(topicRef(namespaceId, name));
    const finished = topic && awaitPrepared(this.#deps, [topic.id]);
    if (finished === undefined) return begin();
    let isEnded = false;
    this.#hosted.set(id, { end: () => void (isEnded = true) });
    try {
      await finished;
    } finally {
      if (!isEnded) this.#hosted.delete(id);
    }
    return isEnded ? [] : begin();
  }

  async #subscribe(from: number, ...[place, options]: Parameters<TopicStreamCalls["subscribe"]>) {
    const { id, origin, isShared, namespaceId } = place;
    let subscription: EncodedEventSubscription | undefined;
    let unreadBytes = 0;
    let isGivingBack = false;
    const over = (...message: TopicStreamMessage): void => {
      if (this.#hosted.delete(id)) this.#send(id, ...message);
    };
    const hosted: Hosted = {
      end: () => void subscription?.release().catch(() => {}),
      order: (order) => {
        if (order[0] === "read") unreadBytes -= order[1];
        isGivingBack = order[0] === "giveBack";
        const done = subscription && applyCommand(subscription, order);
        isGivingBack = false;
        if (done !== undefined) this.#hosted.delete(id);
        return done;
      },
    };
    this.#hosted.set(id, hosted);
    const subscriber: EncodedEventSubscriber = {
      origin,
      deliver: (delivery) => {
        this.#send(id, "deliver", plain(delivery), subscription?.resumeId(delivery.deliveryId));
        return (unreadBytes += deliveryBytes(delivery)) < WINDOW_BYTES;
      },
      revoked: ({ deliveryId }, why) => isGivingBack || this.#send(id, "revoked", deliveryId, why),
      dropped: (delivery) => isShared && this.#send(id, "dropped", delivery.deliveryId),
      moved: (member) => over("moved", member),
      ended: (reason, how) => over("ended", reason, how),
    };
    try {
      const isDirect = from === META_SHARD || place.isDirect === true;
      const routed = isDirect ? undefined : this.routed?.inNamespace(() => namespaceId);
      const events = routed ?? this.#eventsOf(place, options.topic);
      subscription = await events.subscribeEncoded(options, subscriber);
    } finally {
      if (this.#hosted.get(id) !== hosted) hosted.end();
      else if (subscription === undefined) this.#hosted.delete(id);
    }
    const { subscriptionId, warning, heldIds = [] } = subscription;
    if (isShared) this.#send(id, "holds", heldIds);
    return { subscriptionId, warning, resumeId: subscription.resumeId() };
  }

  async #take(address: TopicStreamAddress, options: EventPollOptions) {
    const { catalog } = this.#deps.model;
    const ref = topicRef(address.namespaceId, options.topic);
    const take = this.#eventsOf(address, options.topic).takeEncoded(options);
    const isClosed = (): boolean => catalog.find(ref)?.away !== undefined;
    const hosted = { end: () => take.cancel() };
    this.#hosted.set(address.id, hosted);
    try {
      const taken = await take.taken;
      return taken.length === 0 && isClosed() ? undefined : taken.map(plain);
    } catch (error) {
      if (isClosed()) return undefined;
      throw error;
    } finally {
      if (this.#hosted.get(address.id) === hosted) this.#hosted.delete(address.id);
    }
  }

  #replay(address: TopicStreamAddress, options?: ReplayOptions): Promise<readonly EncodedEvent[]> {
    if (options !== undefined) {
      const events = this.#eventsOf(address, options.topic).replayEncoded(options);
      const iterator = events[Symbol.asyncIterator]();
      // A paced replay sends each event separately, at its own time.
      const countMax = (options.speed ?? 0) > 0 ? 1 : REPLAY_PAGE.events;
      const end = (): void => void iterator.return?.().catch(() => {});
      this.#hosted.set(address.id, { end, page: () => replayPage(iterator, countMax) });
    }
    const page = this.#hosted.get(address.id)?.page?.();
    if (page !== undefined) return page;
    throw new CronosError("UNAVAILABLE", "Replay ended: the process of its shard has ended");
  }

  #watch(id: number, topicId: number): void {
    const { catalog, history } = this.#deps.model;
    const topic = catalog.byId(topicId);
    const ended = (): void => this.#send(id, "ended", "");
    if (topic === undefined || topic.away !== undefined) return ended();
    const notice = (each: EventActivityNotice): void => this.#send(id, "notice", each);
    this.#hosted.set(id, { end: history.watchers.add(topic, { notice, ended }) });
  }
}

/** Returns the process that opened a stream, which newId() encodes in the id. */
function requesterOf(id: number): number {
  return id % SHARDS_MAX;
}

/**
 * Applies a command to a subscription. Returns a promise only if the command ends the subscription.
 */
function applyCommand(
  subscription: EncodedEventSubscription,
  order: SubscriptionCommand,
): Promise<void> | undefined {
  switch (order[0]) {
    case "close":
      return subscription.close(order[1], order[2]);
    case "brokeOn":
      return subscription.brokeOn(order[1], order[2]);
    case "giveBack":
      return void subscription.giveBack?.(order[1]);
    case "release":
      return subscription.release();
    case "read":
      return void subscription.resume();
    default:
      return void subscription[order[0]](order[1]);
  }
}

async function replayPage(events: AsyncIterator<EncodedEvent>, countMax: number) {
  const page: EncodedEvent[] = [];
  for (let bytes = 0; page.length < countMax && bytes < REPLAY_PAGE.bytes;) {
    const step = await events.next();
    if (step.done === true) break;
    page.push(plainEvent(step.value));
    bytes += step.value.bytes.length;
  }
  return page;
}

export function deliveryBytes({ events }: EncodedDelivery): number {
  return events.reduce((sum, { bytes }) => sum + bytes.length, 0);
}

function plain(delivery: EncodedDelivery): EncodedDelivery {
  const { deliveryId, attempt, ackTimeoutMs, isLastAttempt, events } = delivery;
  return { deliveryId, attempt, ackTimeoutMs, isLastAttempt, events: events.map(plainEvent) };
}

function plainEvent({ bytes, partition, offset, createdAt }: EncodedEvent): EncodedEvent {
  return { bytes, partition, offset, createdAt };
}
