/**
 * A subscription to a topic on any shard. It goes on where the topic is: after a move with all that
 * its consumer has, and after the end of a process as a consumer that connects again would.
 *
 *   joining ──▶ joined ──the topic moves, or its link ends──▶ joining … ──▶ over
 */
import { toCronosError } from "../../../base/errors.ts";
import { Fifo } from "../../../base/fifo.ts";
import type { MovedMember } from "../../../models/events/groups/group.ts";
import { topicRef } from "../../../models/events/messages/topic-ref.ts";
import type {
  EncodedDelivery,
  EncodedEventsApi,
  EncodedSubscribeOptions,
  EncodedSubscriber,
  EncodedSubscription,
} from "../encoded-events.ts";
import { bytesOf } from "./hosted-streams.ts";
import type { HostedStreams, News, Order } from "./hosted-streams.ts";
import type { TopicParts } from "./topic-parts.ts";
import type { TopicRoutes } from "./topic-routes.ts";
import { shardOf } from "./topic-routes.ts";

/** So much is read before the shard is told. */
const READ_BYTES = 256 * 1024;

export interface StreamParts extends Pick<TopicParts, "model" | "clock" | "links"> {
  readonly routes: TopicRoutes;
  readonly streams: HostedStreams;
  readonly namespaceId: number;
}

interface Wanted {
  readonly options: EncodedSubscribeOptions;
  readonly subscriber: EncodedSubscriber;
  readonly events: Pick<EncodedEventsApi, "settleEncoded">;
}

interface Joined {
  readonly id: number;
  readonly shard: number;
  readonly forget: () => void;
  unreadBytes: number;
}

interface Queued {
  readonly delivery: EncodedDelivery;
  readonly resumeId: string | undefined;
  readonly from: Joined;
}

export class RoutedSubscription implements EncodedSubscription {
  subscriptionId = "";
  warning?: string;
  readonly #parts: StreamParts;
  readonly #wanted: Wanted;
  #joined: Joined | undefined;
  #joining: Promise<void> | undefined;
  #topicId: number | undefined;
  /** What the subscriber has no room for yet. */
  readonly #queue = new Fifo<Queued>();
  readonly #revoked = new Set<string>();
  /** Until whoever has asked for the subscription has it. */
  #isBlocked = true;
  #isOver = false;
  /** Behind all that has come, and behind all that the subscriber has got. */
  readonly #resumeIds: { received?: string | undefined; passed?: string | undefined } = {};
  #credits: number | undefined;
  #occupied: number;

  private constructor(parts: StreamParts, wanted: Wanted) {
    this.#parts = parts;
    this.#wanted = wanted;
    this.#occupied = wanted.options.occupied ?? 0;
  }

  static async open(parts: StreamParts, wanted: Wanted): Promise<RoutedSubscription> {
    const subscription = new RoutedSubscription(parts, wanted);
    await subscription.#join(wanted.options);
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
    this.#isBlocked = false;
    this.#pass();
  }

  allow(credits: number): void {
    this.#tell(this.#joined, ["allow", (this.#credits = credits)]);
  }

  occupied(handlers: number): void {
    this.#tell(this.#joined, ["occupied", (this.#occupied = handlers)]);
  }

  close(error?: string): Promise<void> {
    return this.#leave(["close", error]);
  }

  brokeOn(deliveryId: string, error: string): Promise<void> {
    return this.#leave(["brokeOn", deliveryId, error]);
  }

  release(): Promise<void> {
    return this.#leave(["release"]);
  }

  resumeId(): string | undefined {
    return this.#resumeIds.passed;
  }

  /** Such a consumer connects again, and knows better what its handlers have, or have had. */
  get #comesBack(): boolean {
    const { heldIds, resumeId } = this.#wanted.options;
    return heldIds !== undefined || resumeId !== undefined;
  }

  readonly #topic = () => {
    const { model, namespaceId } = this.#parts;
    return model.catalog.find(topicRef(namespaceId, this.#wanted.options.topic));
  };

  #join(options: EncodedSubscribeOptions): Promise<void> {
    const { routes, streams, namespaceId } = this.#parts;
    const join = async (shard: number): Promise<void> => {
      if (this.#topicId !== undefined && this.#topic()?.id !== this.#topicId) {
        return this.#end(`Topic ${options.topic} was deleted`);
      }
      const id = streams.newId();
      const forget = streams.listen(id, shard, (news) => this.#hear(joined, news));
      const joined: Joined = { id, shard, forget, unreadBytes: 0 };
      const place = { id, namespaceId, origin: this.#wanted.subscriber.origin };
      const before = this.#resumeIds.received;
      try {
        const opened = await streams.service.call(shard, "subscribe", place, options);
        this.subscriptionId = opened.subscriptionId;
        if (this.#resumeIds.received === before && options.moved === undefined) {
          this.#resumeIds.received = opened.resumeId;
        }
        this.#resumeIds.passed ??= opened.resumeId;
      } catch (error) {
        forget();
        throw error;
      }
      this.#topicId = this.#topic()?.id;
      this.#joined = joined;
      if (this.#credits !== undefined) this.allow(this.#credits);
      return undefined;
    };
    const asUsual = (): Promise<void> => routes.at(this.#topic, join);
    if (options.moved === undefined || this.#topicId === undefined) return asUsual();
    return routes.ahead(this.#topicId, async () => {
      const shard = shardOf(this.#topic());
      // The process may have ended meanwhile; the move does not wait for the next one.
      if (this.#parts.links.to(shard) === undefined) return this.#lost(shard);
      return join(shard);
    });
  }

  #joinAgain(moved?: MovedMember): void {
    const { options } = this.#wanted;
    const { received: resumeId } = this.#resumeIds;
    const state = { subscriptionId: this.subscriptionId, occupied: this.#occupied, moved };
    const again = { ...options, ...state, replay: false, ...(resumeId && { resumeId }) };
    this.#joined = undefined;
    this.#joining = this.#join(again).catch((error: unknown) => {
      this.#end(toCronosError(error).message, { isPassing: true });
    });
  }

  #hear(from: Joined, news: News | undefined): void {
    if (news?.[0] === "deliver") {
      this.#resumeIds.received = news[2];
      this.#queue.push({ delivery: news[1], resumeId: news[2], from });
      return this.#pass();
    }
    if (news?.[0] === "revoked") return this.#revoke(news[1], news[2]);
    from.forget();
    if (news?.[0] === "moved") return this.#joinAgain(news[1]);
    if (news?.[0] === "ended") return this.#end(news[1]);
    // While it joins, that fails.
    if (this.#joined !== from) return undefined;
    return this.#lost(from.shard);
  }

  #lost(shard: number): void {
    if (this.#comesBack || this.#isOver || this.#parts.links.isClosed) {
      return this.#end(`The process of shard ${shard} has ended`, { isPassing: true });
    }
    this.#queue.clear();
    this.#resumeIds.received = this.#resumeIds.passed;
    return this.#joinAgain();
  }

  #revoke(deliveryId: string, reason: string): void {
    const isQueued = [...this.#queue].some(({ delivery }) => delivery.deliveryId === deliveryId);
    if (isQueued) this.#revoked.add(deliveryId);
    else if (!this.#isOver) {
      const delivery = { deliveryId, attempt: 0, ackTimeoutMs: 0, events: [] };
      this.#wanted.subscriber.revoked?.(delivery, reason);
    }
  }

  #pass(): void {
    while (!this.#isBlocked && !this.#isOver) {
      const next = this.#queue.shift();
      if (next === undefined) return;
      const { delivery, resumeId, from } = next;
      this.#resumeIds.passed = resumeId;
      if (!this.#revoked.delete(delivery.deliveryId)) {
        this.#isBlocked = !this.#wanted.subscriber.deliver(delivery);
      }
      from.unreadBytes += bytesOf(delivery);
      if (from.unreadBytes < READ_BYTES) continue;
      this.#tell(from, ["read", from.unreadBytes]);
      from.unreadBytes = 0;
    }
  }

  #tell(to: Joined | undefined, order: Order): void {
    if (to !== undefined) this.#parts.streams.service.tell(to.shard, "order", to.id, order);
  }

  async #leave(order: Order): Promise<void> {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#queue.clear();
    // If the topic moves just now, it is left where it arrives.
    for (let left: Joined | undefined; ;) {
      if (this.#joined === undefined) await this.#joining;
      const joined = this.#joined;
      if (joined === undefined || joined === left) return joined?.forget();
      left = joined;
      await this.#parts.streams.service
        .call(joined.shard, "order", joined.id, order)
        .catch(() => {});
    }
  }

  #end(reason: string, how?: { readonly isPassing: boolean }): void {
    this.#joined = undefined;
    if (this.#isOver) return;
    this.#isOver = true;
    this.#queue.clear();
    this.#wanted.subscriber.ended(reason, how);
  }
}
