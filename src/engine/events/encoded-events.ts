/**
 * The protobuf interface of the events engine, for protocols that already hold encoded bytes. It
 * avoids decoding events on the way in and re-encoding them on the way out.
 *
 * An event is a cronos_db.Event message. A delivered or replayed event is the published bytes
 * followed by the fields that the server sets; in protobuf, the last value of a scalar field wins.
 */
import type { MemberStateForTopicMove } from "../../models/events/groups/group.ts";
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
  /** The Event message as published. Rescheduling appends a new schedule_ts field. */
  readonly bytes: Uint8Array;
  readonly partition: number;
  readonly offset: number;
  readonly createdAt: number;
}

/** Events that are delivered together and acknowledged together under one delivery id. */
export interface EncodedDelivery {
  readonly deliveryId: string;
  /** The attempt number, which all events of the delivery share. */
  readonly attempt: number;
  readonly ackTimeoutMs: number;
  /** True if a failure of this attempt turns the events into dead letters. */
  readonly isLastAttempt?: boolean | undefined;
  readonly events: readonly EncodedEvent[];
}

export interface EncodedEventSubscriber {
  /** The consumer's protocol and address, which are shown to operators. */
  readonly origin?: { readonly protocol: string; readonly address: string } | undefined;
  /**
   * Accepts a delivery. The scheduler calls this synchronously, so it must not throw. Returning
   * false signals backpressure: deliveries stop until the subscription's resume() is called.
   */
  deliver(delivery: EncodedDelivery): boolean;
  /**
   * Called when the subscription ends without close(): it was replaced by one with the same id, its
   * topic was deleted, or the database is shutting down.
   */
  ended(reason: string, how?: { readonly isPassing: boolean }): void;
  /**
   * Called when the topic moves to another shard. See Subscriber, which also describes dropped().
   */
  moved?(member: MemberStateForTopicMove): void;
  dropped?(delivery: EncodedDelivery): void;
  /**
   * Called when the consumer loses a delivery because it was cancelled, timed out, or was
   * acknowledged by another client.
   */
  revoked?(delivery: EncodedDelivery, reason: string): void;
}

export interface EncodedEventSubscription {
  readonly subscriptionId: string;
  /** A warning for the client, set if the topic name looks like a typo. */
  readonly warning?: string;
  /**
   * The ids of the deliveries that this subscription took over from an earlier one with the same
   * id.
   */
  readonly heldIds?: readonly string[];
  /**
   * Acknowledges a delivery. Once durable, resolves to the group's committed offset in its
   * partition.
   */
  ack(deliveryId: string): Promise<number>;
  nack(deliveryId: string, error: string): Promise<number>;
  /** Resumes deliveries after deliver() has signalled backpressure. */
  resume(): void;
  /** Sets the number of events that the consumer may hold, overriding the adaptive limit. */
  allow(credits: number): void;
  /** Reports how many of the consumer's handlers are still busy with revoked events. */
  occupied(handlers: number): void;
  /**
   * Ends the subscription because the consumer has disconnected. Deliveries in progress fail with
   * `error`. If `heldIds` is given, only those count as in progress, and the rest return to the
   * queue.
   */
  close(error?: string, heldIds?: readonly string[]): Promise<void>;
  /**
   * Ends the subscription because the consumer crashed on this delivery, which alone fails with
   * `error`. Behaves like close() if the delivery is no longer in progress.
   */
  brokeOn(deliveryId: string, error: string): Promise<void>;
  /**
   * Ends the subscription without failing any delivery. Handlers keep their deliveries and can
   * still acknowledge or reject them by id. `unsent` lists the deliveries that the subscriber has
   * refused. They and all later ones return to the queue, even if they count as started.
   */
  release(unsent?: readonly string[]): Promise<void>;
  /** Returns unstarted deliveries to the queue. See DeliveryDispatcher.requeueUnsent(). */
  giveBack?(deliveryIds: readonly string[]): void;
  /**
   * Returns an id from which a new private subscription can resume after this delivery, or by
   * default after all deliveries so far. Call it for each delivery on arrival. Returns undefined
   * for a named group, whose position is stored.
   */
  resumeId(deliveryId?: string): string | undefined;
}

/** The additional options that encoded subscriptions support. */
export interface EncodedSubscribeOptions extends SubscribeOptions {
  /**
   * The maximum number of events per delivery, 1 to 1000. By default it starts at 1 and grows to
   * 500 for a fast consumer.
   */
  readonly batchSize?: number;
  /** The number of concurrent handlers, which take deliveries in arrival order. Default 1. */
  readonly handlers?: number;
  /**
   * True if the group's handlers take the highest-priority delivery first, and extend it
   * immediately when it overtakes another. Urgent events are then sent even if the buffer is full.
   */
  readonly takesByPriority?: boolean;
  /** The number of handlers that are still busy with revoked events. */
  readonly occupied?: number;
  /** Makes a private subscription resume where an earlier one stopped, instead of at `from`. */
  readonly resumeId?: string;
  /**
   * The ids of the deliveries that a consumer's handlers are still processing when it reconnects
   * under the same subscriptionId.
   */
  readonly heldIds?: readonly string[];
  /**
   * The consumer's previous state, if its topic has moved to this shard. See SubscribeRequest,
   * which also describes `privateGroup`.
   */
  readonly moved?: MemberStateForTopicMove | undefined;
  readonly privateGroup?: { readonly name: string; readonly id: number } | undefined;
}

/** The outcome of a delivery. */
export type EncodedDeliveryOutcome =
  | { readonly ok: true; readonly result?: string | undefined }
  | {
      readonly ok: false;
      readonly error: string;
      /** A stack trace, which is stored if the event becomes a dead letter. */
      readonly stack?: string | undefined;
      /** The delay before the next attempt, overriding the topic's backoff. */
      readonly delayMs?: number;
      /** If true, the event is redelivered after delayMs without using up an attempt. */
      readonly isPostponed?: boolean;
      /** If true, other events with the same key also wait for delayMs. */
      readonly postponesKey?: boolean;
      /** If true, the event becomes a dead letter without further attempts. */
      readonly isFinal?: boolean | undefined;
    };

/** The headers of W3C Trace Context. */
export interface RequestTrace {
  readonly traceparent: string;
  readonly tracestate?: string;
}

export interface TracedPublishOptions extends PublishOptions {
  /** The request's trace context, if the request was received by another process. */
  readonly trace?: RequestTrace | undefined;
}

export interface EncodedPublishOptions extends TracedPublishOptions {
  /** The delay until the event is due. The event itself must not have a schedule time. */
  readonly delayMs?: number | undefined;
}

export interface EncodedBatchOptions extends Pick<TracedPublishOptions, "trace"> {
  /**
   * If true, the result includes a receipt for each valid event. These receipts omit `replaced`.
   */
  readonly withReceipts?: boolean | undefined;
}

/** The receipt of the event at this position of a batch. */
export interface IndexedReceipt extends PublishReceipt {
  readonly index: number;
}

export interface EncodedBatchReceipt extends BatchReceipt {
  /** The per-event receipts, in no particular order. They are present only with `withReceipts`. */
  readonly receipts?: readonly IndexedReceipt[];
}

/**
 * Event operations on encoded bytes. Any implementation with users also provides
 * EventsAccessControlApi.
 */
export interface EncodedEventsApi extends Partial<EventsAccessControlApi> {
  /** Publishes one cronos_db.Event message. The bytes are copied before the call completes. */
  publishEncoded(event: Uint8Array, options?: EncodedPublishOptions): Promise<PublishReceipt>;
  /** Publishes a cronos_db.PublishBatchRequest message (field 1: events, 2: allow_duplicate). */
  publishBatchEncoded(
    batch: Uint8Array,
    options?: EncodedBatchOptions,
  ): Promise<EncodedBatchReceipt>;
  subscribeEncoded(
    options: EncodedSubscribeOptions,
    subscriber: EncodedEventSubscriber,
  ): Promise<EncodedEventSubscription>;
  /** Like EventsApi.replay(), but yields encoded events. */
  replayEncoded(options: ReplayOptions): AsyncIterable<EncodedEvent>;
  /**
   * Acknowledges or rejects a delivery by its id from any connection, since gRPC's Ack is a
   * separate stream. Fails with NOT_FOUND if the id is unknown, or the event already has an outcome
   * or was rescheduled.
   */
  settleEncoded(deliveryId: string, outcome: EncodedDeliveryOutcome): Promise<number>;
  /**
   * Extends a delivery's deadline to `ms` from now (default: the topic's ackTimeoutMs), and returns
   * the time granted. Rejects with NOT_FOUND if the delivery is no longer in progress.
   */
  extendEncoded(deliveryId: string, ms?: number): Promise<number>;
}

/** The topic of a delivery. */
export interface DeliveryTopic {
  readonly topic: string;
  /** The namespace's full name, or "" if it has been removed. */
  readonly namespace: string;
}

/** The additional methods that permission checks on events need. */
export interface EventsAccessControlApi {
  /**
   * Returns a view for a user who may see only some topics. Listings and statistics omit the rest.
   */
  withTopics(isVisible: (topic: string) => boolean): EventsAccessControlApi;
  /** Returns the topic of a delivery, or undefined if the id is no longer valid. */
  topicOfDelivery(deliveryId: string): DeliveryTopic | undefined;
  /** Returns statistics for the visible topics of the namespace. */
  countsOfTopics(): EventCounts | Promise<EventCounts>;
}
