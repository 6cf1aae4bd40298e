/**
 * The raw side of the events engine, for protocols that already hold protobuf bytes: nothing is
 * decoded into objects on the way in, nothing is encoded twice on the way out.
 *
 * An event's bytes are a cronos_db.Event message. A delivered or replayed event is those bytes
 * followed by fields the server sets (protobuf: the last value of a scalar field wins).
 */
import type { MovedMember } from "../../models/events/groups/group.ts";
import type { EventCounts } from "./event-counts.ts";
import type {
  BatchReceipt,
  PublishOptions,
  PublishReceipt,
  ReplayOptions,
  SubscribeOptions,
} from "./events-api.ts";

/** A stored event as bytes. `bytes` may be a view of a larger block; it never changes. */
export interface EncodedEvent {
  /** The Event message as it was published (rescheduled: with the new schedule_ts after). */
  readonly bytes: Uint8Array;
  readonly partition: number;
  readonly offset: number;
  readonly createdAt: number;
}

/** Events delivered together: acknowledged by one delivery id, all of them or none. */
export interface EncodedDelivery {
  readonly deliveryId: string;
  /** The same for all events of the delivery. */
  readonly attempt: number;
  readonly ackTimeoutMs: number;
  /** If it fails, its events become dead letters. */
  readonly isLastAttempt?: boolean | undefined;
  readonly events: readonly EncodedEvent[];
}

export interface EncodedSubscriber {
  /** Where the consumer is, for operators. */
  readonly origin?: { readonly protocol: string; readonly address: string } | undefined;
  /**
   * Accepts a delivery. Called from the scheduler's turn; must not throw. Returns false when the
   * socket is full: nothing more is delivered until resume() of the subscription is called.
   */
  deliver(delivery: EncodedDelivery): boolean;
  /** The subscription ended without close(): replaced by its namesake, topic deleted, shutdown. */
  ended(reason: string, how?: { readonly isPassing: boolean }): void;
  /** These two: see Subscriber. */
  moved?(member: MovedMember): void;
  dropped?(delivery: EncodedDelivery): void;
  /**
   * The consumer lost the delivery: it was cancelled, its time ran out, or another client
   * acknowledged it.
   */
  revoked?(delivery: EncodedDelivery, reason: string): void;
}

export interface EncodedSubscription {
  readonly subscriptionId: string;
  /** Something may be wrong with what was requested: the topic's name looks mistyped. */
  readonly warning?: string;
  /** The deliveries from before that it began with. */
  readonly heldIds?: readonly string[];
  /** Resolves when durable, with the group's committed offset in that delivery's partition. */
  ack(deliveryId: string): Promise<number>;
  nack(deliveryId: string, error: string): Promise<number>;
  /** The subscriber's socket accepts data again. */
  resume(): void;
  /** Sets how many events the consumer can hold, whatever its pace was until now. */
  allow(credits: number): void;
  /** So many of its handlers still work on revoked events. */
  occupied(handlers: number): void;
  /**
   * Ends it, because its consumer is gone: the event in work has failed, with `error` if there is
   * something to say about that.
   * With `heldIds`, its handlers have only these deliveries, and the others return to the queue.
   */
  close(error?: string, heldIds?: readonly string[]): Promise<void>;
  /**
   * Ends it, because its consumer broke on this delivery: that has failed with `error`, and nothing
   * else. As close() if the delivery is no longer in progress.
   */
  brokeOn(deliveryId: string, error: string): Promise<void>;
  /**
   * Ends it through no fault of its consumer: what its handlers have stays with them, to be
   * answered by delivery id.
   */
  release(): Promise<void>;
  /** See Dispatcher.turnDown(). */
  giveBack?(deliveryIds: readonly string[]): void;
  /**
   * For private subscriptions: the resumeId with which another one continues after this delivery
   * and all before it (without a delivery: after those until now). Call it for each delivery when
   * it arrives. Undefined with a group, which has a position of its own.
   */
  resumeId(deliveryId?: string): string | undefined;
}

/** Options of raw subscriptions, beyond those of typed ones. */
export interface EncodedSubscribeOptions extends SubscribeOptions {
  /** Most events in one delivery, 1 to 1000. Default: one, and up to 500 for a quick consumer. */
  readonly batchSize?: number;
  /** So many handlers take deliveries, in the order in which they come. Default 1. */
  readonly handlers?: number;
  /**
   * With a group: they take the most urgent delivery first, and extend it at once if it overtakes
   * another one. Urgent events are then sent although the buffer is full.
   */
  readonly takesByPriority?: boolean;
  /** So many of them still work on revoked events. */
  readonly occupied?: number;
  /**
   * For private subscriptions: continues where another one was, instead of starting at `from`.
   */
  readonly resumeId?: string;
  /**
   * Set by a consumer that reconnects under its subscriptionId, and whose handlers continue
   * meanwhile: ids of the deliveries that they have.
   */
  readonly heldIds?: readonly string[];
  /** These two: see SubscribeRequest. */
  readonly moved?: MovedMember | undefined;
  readonly privateGroup?: { readonly name: string; readonly id: number } | undefined;
}

/** The outcome of a delivery. */
export type EncodedOutcome =
  | { readonly ok: true; readonly result?: string | undefined }
  | {
      readonly ok: false;
      readonly error: string;
      /** Stored with a dead letter. */
      readonly stack?: string | undefined;
      /** Wait before the next attempt, instead of the topic's backoff. */
      readonly delayMs?: number;
      /** No failure: it comes again after delayMs as the same attempt. */
      readonly isPostponed?: boolean;
      /** The other events of its key wait for delayMs, too. */
      readonly postponesKey?: boolean;
      /** The event becomes a dead letter at once. */
      readonly isFinal?: boolean | undefined;
    };

/** The headers of W3C Trace Context. */
export interface RequestTrace {
  readonly traceparent: string;
  readonly tracestate?: string;
}

export interface TracedOptions extends PublishOptions {
  /** Of the request, if another process has got that. */
  readonly trace?: RequestTrace | undefined;
}

export interface EncodedPublishOptions extends TracedOptions {
  /** The event has no schedule time, and is due so many ms from now. */
  readonly delayMs?: number | undefined;
}

export interface EncodedBatchOptions extends Pick<TracedOptions, "trace"> {
  /** The result has a receipt for each valid event. It does not say what was replaced. */
  readonly withReceipts?: boolean | undefined;
}

/** The receipt of the event at this position of a batch. */
export interface IndexedReceipt extends PublishReceipt {
  readonly index: number;
}

export interface EncodedBatchReceipt extends BatchReceipt {
  /** Only on request, and in no particular order. */
  readonly receipts?: readonly IndexedReceipt[];
}

/** The last three exist wherever there are users. */
export interface EncodedEventsApi extends Partial<GuardedEventsApi> {
  /** `event` is one cronos_db.Event message. The bytes are copied before this returns. */
  publishEncoded(event: Uint8Array, options?: EncodedPublishOptions): Promise<PublishReceipt>;
  /** `batch` is a cronos_db.PublishBatchRequest message (1 events, 2 allow_duplicate). */
  publishBatchEncoded(
    batch: Uint8Array,
    options?: EncodedBatchOptions,
  ): Promise<EncodedBatchReceipt>;
  subscribeEncoded(
    options: EncodedSubscribeOptions,
    subscriber: EncodedSubscriber,
  ): Promise<EncodedSubscription>;
  /** EventsApi.replay() as bytes. */
  replayEncoded(options: ReplayOptions): AsyncIterable<EncodedEvent>;
  /**
   * Acknowledges by delivery id alone, from any connection (gRPC's Ack is a stream of its own), as
   * long as the event is not settled. NOT_FOUND when the id is unknown, or the event settled or
   * moved.
   */
  settleEncoded(deliveryId: string, outcome: EncodedOutcome): Promise<number>;
  /**
   * The handler of a delivery needs `ms` more from now on (default: the topic's ackTimeoutMs).
   * Returns for how long it has it. NOT_FOUND when the delivery is no longer in progress.
   */
  extendEncoded(deliveryId: string, ms?: number): Promise<number>;
}

/** The topic of a delivery. */
export interface DeliveryTopic {
  readonly topic: string;
  /** By its full name; "" if it was removed. */
  readonly namespace: string;
}

/** What access checks need to know about events, beside the operations that they let through. */
export interface GuardedEventsApi {
  /**
   * The same events for a user who may see only some topics: lists and figures are made as if there
   * were no others.
   */
  withTopics(isVisible: (topic: string) => boolean): GuardedEventsApi;
  /** Undefined when the id is no longer valid. */
  topicOfDelivery(deliveryId: string): DeliveryTopic | undefined;
  /** Figures of the topics of the namespace. */
  countsOfTopics(): EventCounts | Promise<EventCounts>;
}
