/**
 * Merges the deliveries of a consumer's per-shard subscriptions, and passes them to the consumer as
 * its credits and backpressure allow.
 */
import { Fifo } from "../../../base/fifo.ts";
import { mergeResumeIds } from "../../../models/events/groups/resume-id.ts";
import type { Timer } from "../../../ports/clock.ts";
import type {
  EncodedDelivery,
  EncodedSubscribeOptions,
  EncodedEventSubscriber,
} from "../../../engine/events/encoded-events.ts";
import { deliveryBytes } from "./topic-stream-service.ts";
import type { TopicStreamMessage, SubscriptionCommand } from "./topic-stream-service.ts";
import { SharedCreditWindow } from "./shared-window.ts";
import type { TopicRoutingDependencies } from "../routing/topic-dependencies.ts";

/** The number of bytes that the consumer reads between two flow control reports to a shard. */
const READ_BYTES = 256 * 1024;
/** The delay after which the shards of a divided topic learn how many handlers are busy. */
const SHARE_MS = 20;
/**
 * A delivery that has waited this long for its consumer to have capacity (credits) is returned to
 * its shard, so that other consumers can get it.
 */
const CREDITS_MS_MAX = 500;

/** A subscription on one shard. */
export interface ShardSubscription {
  readonly id: number;
  readonly shard: number;
  isOpen: boolean;
  unreadBytes: number;
  /** The number of busy handlers that was last reported to the shard. */
  occupied: number;
  readonly forget: () => void;
  /** Sends a command to the shard. It does nothing until the subscription is open. */
  readonly send: (order: SubscriptionCommand) => void;
}

export interface DeliveryQueueDependencies extends Pick<
  TopicRoutingDependencies,
  "model" | "clock"
> {
  readonly options: EncodedSubscribeOptions;
  readonly subscriber: EncodedEventSubscriber;
  readonly legs: ReadonlyMap<number, ShardSubscription>;
  /** Returns whether some per-shard subscriptions are still being opened. */
  readonly isJoining: () => boolean;
}

interface Queued {
  readonly delivery: EncodedDelivery;
  readonly resumeId: string | undefined;
  readonly from: ShardSubscription;
  readonly since: number;
  isRevoked: boolean;
}

export class DeliveryQueue {
  /** The id with which the subscriber can resume after the last delivery that it has received. */
  passedId: string | undefined;
  readonly #deps: DeliveryQueueDependencies;
  readonly #queue = new Fifo<Queued>();
  /** The entries of `#queue`, by delivery id. */
  readonly #queued = new Map<string, Queued>();
  /**
   * Enforces the consumer's limit on unacknowledged events (its credits) across shards. It exists
   * only while the subscription spans several shards.
   */
  #window: SharedCreditWindow | undefined;
  #hadWindow = false;
  #timer: Timer | undefined;
  #occupied: number;
  /**
   * Whether the subscriber cannot take deliveries. It starts as true, until the caller has received
   * the subscription.
   */
  #isBlocked = true;
  /**
   * Whether deliveries were handed back to their shards for lack of credits. The shards then send
   * nothing until the subscriber has credits again.
   */
  #hasGivenBack = false;
  #isStopped = false;
  #isClosed = false;

  constructor(deps: DeliveryQueueDependencies) {
    this.#deps = deps;
    this.#occupied = deps.options.occupied ?? 0;
  }

  /** Records the position at which a newly opened per-shard subscription starts. */
  began(resumeId: string | undefined): void {
    if (this.#window !== undefined || this.passedId === undefined) this.#passed(resumeId);
  }

  receive(from: ShardSubscription, message: TopicStreamMessage): void {
    if (this.#isClosed) return;
    if (message[0] === "deliver") this.#add(from, message[1], message[2]);
    else if (message[0] === "revoked") this.#revoke(message[1], message[2]);
    else if (message[0] === "dropped") this.#window?.remove(message[1]);
    else if (message[0] === "holds") {
      this.#window?.keep(from.shard, message[1]);
      for (const id of message[1]) this.#hold(id, from.shard);
    }
    this.#pass();
  }

  resume(): void {
    this.#isBlocked = false;
    this.#pass();
  }

  /** Keeps all further deliveries in the queue, and does not ask the shards for more. */
  stopPassing(): void {
    this.#isStopped = true;
  }

  get waitingIds(): readonly string[] {
    return [...this.#queued.keys()];
  }

  /** Sets the number of busy handlers. See EncodedEventSubscription.occupied(). */
  occupy(handlers: number): void {
    this.#occupied = handlers;
    this.shareHandlers();
  }

  occupiedFor(shard: number): number {
    return this.#window?.occupiedFor(shard, this.#occupied) ?? this.#occupied;
  }

  shareHandlers(): void {
    for (const shardSubscription of this.#deps.legs.values()) {
      const occupied = this.occupiedFor(shardSubscription.shard);
      if (shardSubscription.isOpen && occupied !== shardSubscription.occupied)
        shardSubscription.send(["occupied", (shardSubscription.occupied = occupied)]);
    }
  }

  /**
   * Records which shard has each of the consumer's unacknowledged deliveries, before new per-shard
   * subscriptions are opened. `homeOf` maps a delivery id to its shard, and is undefined if there
   * will be only one. Returns the ids in delivery order.
   */
  rearrange(heldIds: readonly string[], homeOf?: (id: string) => number): readonly string[] {
    const { group, credits, handlers = 1 } = this.#deps.options;
    const held = new Set(heldIds);
    const ordered = [...new Set([...(this.#window?.ids ?? []), ...held])].filter((id) =>
      held.has(id),
    );
    // Do not limit the unacknowledged events of a subscriber without a group, because it may never
    // acknowledge any. See Member.isWatching.
    const bound = group && credits ? credits : Infinity;
    this.#window = homeOf && (this.#window ?? new SharedCreditWindow({ credits: bound, handlers }));
    this.#hadWindow ||= homeOf !== undefined;
    for (const id of ordered) this.#hold(id, homeOf?.(id) ?? 0);
    this.#pass();
    return ordered;
  }

  /** Discards all deliveries that the shards have sent. */
  clear(): void {
    this.#queue.clear();
    this.#queued.clear();
    this.#window = undefined;
  }

  close(): void {
    // Send the final counts of busy handlers to the shards, because they treat deliveries in
    // progress differently from buffered ones when a consumer leaves.
    this.shareHandlers();
    this.#isClosed = true;
    this.#timer?.cancel();
    this.clear();
  }

  #add(from: ShardSubscription, delivery: EncodedDelivery, resumeId: string | undefined): void {
    const since = this.#deps.clock.monotonic();
    const queued = { delivery, resumeId, from, since, isRevoked: false };
    this.#queue.push(queued);
    this.#queued.set(delivery.deliveryId, queued);
    this.#window?.add(delivery.deliveryId, from.shard, delivery.events.length);
  }

  #hold(id: string, shard: number): void {
    this.#window?.add(id, shard, 1);
    if (!this.#queued.has(id)) this.#window?.pass(id, { isForced: true });
  }

  #revoke(deliveryId: string, reason: string): void {
    const queued = this.#queued.get(deliveryId);
    if (queued !== undefined) queued.isRevoked = true;
    else {
      const delivery = { deliveryId, attempt: 0, ackTimeoutMs: 0, events: [] };
      this.#deps.subscriber.revoked?.(delivery, reason);
    }
  }

  #pass(): void {
    if (this.#isStopped) return;
    for (let next = this.#queue.peek(); next && !this.#isBlocked; next = this.#queue.peek()) {
      const { delivery, resumeId, from, isRevoked } = next;
      if (!isRevoked && this.#window?.pass(delivery.deliveryId) === false) break;
      this.#queue.shift();
      this.#queued.delete(delivery.deliveryId);
      this.#passed(resumeId);
      if (!isRevoked) this.#isBlocked = !this.#deps.subscriber.deliver(delivery);
      from.unreadBytes += deliveryBytes(delivery);
      if (from.unreadBytes >= READ_BYTES) reportBytesRead(from);
    }
    if (this.#hasGivenBack && this.#window?.isFull !== true) {
      this.#hasGivenBack = false;
      for (const shardSubscription of this.#deps.legs.values()) reportBytesRead(shardSubscription);
    }
    if (this.#window !== undefined) this.#scheduleCheck();
  }

  /**
   * Advances the resume id. Once the topic has been divided, each shard's resume id covers only
   * some partitions, so the ids are merged.
   */
  #passed(resumeId: string | undefined): void {
    if (resumeId === undefined) return;
    const before = this.passedId;
    const { key } = this.#deps.model.dispatcher.open;
    const isJoined = before !== undefined && this.#hadWindow;
    this.passedId = isJoined ? mergeResumeIds(key, before, resumeId) : resumeId;
  }

  #scheduleCheck(): void {
    this.#timer ??= this.#deps.clock.after(SHARE_MS, () => {
      this.#timer = undefined;
      this.shareHandlers();
      const first = this.#queue.peek();
      if (first === undefined || this.#isBlocked || this.#window === undefined) return;
      if (first.since + CREDITS_MS_MAX <= this.#deps.clock.monotonic()) this.#giveBack();
      else this.#scheduleCheck();
    });
  }

  #giveBack(): void {
    const waiting = [...this.#queued].filter(([, { isRevoked }]) => !isRevoked);
    const ids = waiting.map(([id]) => id);
    if (this.#deps.isJoining()) return this.#scheduleCheck();
    for (const shardSubscription of this.#deps.legs.values())
      shardSubscription.send(["giveBack", ids]);
    for (const [id, queued] of waiting) {
      queued.isRevoked = true;
      this.#window?.remove(id);
    }
    this.#hasGivenBack = true;
    return this.#pass();
  }
}

function reportBytesRead(shardSubscription: ShardSubscription): void {
  shardSubscription.send(["read", shardSubscription.unreadBytes]);
  shardSubscription.unreadBytes = 0;
}
