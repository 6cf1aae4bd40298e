/**
 * Manages the event subscriptions of a connection. Deliveries are sent as pushes, which are plain
 * arrays in RESP2, as in Redis' pub/sub:
 *
 *   event · subscription · delivery id · attempt · event (a map, see commands/events.ts)
 *   event.revoked · subscription · delivery id · reason
 *   event.ended · subscription · reason
 *
 * event.revoked goes only to clients that set HANDLERS, because other clients might mistake it for
 * a reply. A client that stops reading gets no more deliveries until it catches up.
 */
import { getOrCreate } from "../../base/maps.ts";
import type {
  EncodedDelivery,
  EncodedSubscribeOptions,
  EncodedEventSubscriber,
  EncodedEventSubscription,
} from "../../engine/events/encoded-events.ts";
import { decodeEvent } from "../../models/events/messages/stored-event.ts";
import type { NamespacedConsumedTopic, RespClient } from "./command.ts";
import { ReplyWriter } from "./reply-writer.ts";
import { writeEventReply } from "./write-event.ts";

/** A client gets no more deliveries while it has more than this many unsent bytes. */
const WAITING_BYTES_MAX = 1024 * 1024;
/** The interval at which a slow client's output buffer is polled. */
const RESUME_MS = 5;

const feeds = new WeakMap<RespClient, ClientEventSubscriptions>();

export class ClientEventSubscriptions {
  readonly #client: RespClient;
  readonly #open = new Map<string, EncodedEventSubscription>();
  /** The topic and group of each subscription, by subscription name. */
  readonly #consumed = new Map<string, NamespacedConsumedTopic>();

  private constructor(client: RespClient) {
    this.#client = client;
    client.hasFeeds = true;
    client.onReset(() => {
      feeds.delete(client);
      for (const subscription of this.#open.values()) {
        // A shutdown is not the consumer's fault, so it must not count as a failed attempt.
        const ended = client.server.isClosing ? subscription.release() : subscription.close();
        ended.catch(() => {});
      }
    });
  }

  /** Returns the subscriptions of a client. */
  static of(client: RespClient): ClientEventSubscriptions {
    return getOrCreate(feeds, client, () => new ClientEventSubscriptions(client));
  }

  /** Opens a subscription; resolves with its name. */
  async open(options: EncodedSubscribeOptions): Promise<string> {
    const namespace = this.#client.session.namespace.name;
    const feed = new EventPushFeed(this.#client, {
      wantsRevocations: options.handlers !== undefined,
      onEnded: (name) => this.#forget(name),
    });
    const { engine } = this.#client.server;
    const events = engine.eventsOf(namespace);
    const subscription = await events.subscribeEncoded(options, feed);
    // Start pushing only after the command has replied with the subscription's name.
    this.#client.server.clock.soon(() => feed.start(subscription));
    this.#open.set(subscription.subscriptionId, subscription);
    const consumption = { topic: options.topic, group: options.group, namespace };
    this.#consumed.set(subscription.subscriptionId, consumption);
    this.#client.consumes.add(consumption);
    if (feeds.get(this.#client) !== this) await subscription.close();
    return subscription.subscriptionId;
  }

  /**
   * Ends a subscription. Its client can still ack or nack deliveries in progress. Returns false for
   * an unknown name.
   */
  async close(name: string): Promise<boolean> {
    const subscription = this.#open.get(name);
    if (subscription === undefined) return false;
    this.#forget(name);
    await subscription.release();
    return true;
  }

  #forget(name: string): void {
    const consumption = this.#consumed.get(name);
    if (consumption !== undefined) this.#client.consumes.delete(consumption);
    this.#consumed.delete(name);
    this.#open.delete(name);
  }
}

interface FeedOptions {
  readonly wantsRevocations: boolean;
  readonly onEnded: (name: string) => void;
}

class EventPushFeed implements EncodedEventSubscriber {
  readonly #client: RespClient;
  readonly #options: FeedOptions;
  readonly #writer = new ReplyWriter();
  #subscription: EncodedEventSubscription | undefined;
  /** Deliveries that arrived before the reply to EVENT.SUBSCRIBE was sent. */
  #early: EncodedDelivery[] = [];

  constructor(client: RespClient, options: FeedOptions) {
    this.#client = client;
    this.#options = options;
  }

  get origin(): EncodedEventSubscriber["origin"] {
    return { protocol: "resp", address: this.#client.remoteAddress };
  }

  /** Starts pushing deliveries, beginning with those that were buffered. */
  start(subscription: EncodedEventSubscription): void {
    this.#subscription = subscription;
    for (const delivery of this.#early) this.#push(delivery, subscription.subscriptionId);
    this.#early = [];
    this.#resumeWhenDrained();
  }

  deliver(delivery: EncodedDelivery): boolean {
    if (this.#subscription === undefined) {
      this.#early.push(delivery);
      return false;
    }
    this.#push(delivery, this.#subscription.subscriptionId);
    if (this.#client.connection.waitingBytes.output <= WAITING_BYTES_MAX) return true;
    this.#resumeLater();
    return false;
  }

  revoked(delivery: EncodedDelivery, reason: string): void {
    this.#early = this.#early.filter((each) => each !== delivery);
    if (this.#subscription === undefined || !this.#options.wantsRevocations) return;
    const writer = this.#begin(4);
    writer.text("event.revoked");
    writer.text(this.#subscription.subscriptionId);
    writer.text(delivery.deliveryId);
    writer.text(reason);
    this.#send();
  }

  ended(reason: string): void {
    const name = this.#subscription?.subscriptionId ?? "";
    this.#options.onEnded(name);
    const writer = this.#begin(3);
    writer.text("event.ended");
    writer.text(name);
    writer.text(reason);
    this.#send();
  }

  #push(delivery: EncodedDelivery, name: string): void {
    for (const event of delivery.events) {
      const writer = this.#begin(5);
      writer.text("event");
      writer.text(name);
      writer.text(delivery.deliveryId);
      writer.integer(delivery.attempt);
      writeEventReply(writer, decodeEvent(event));
      this.#send();
    }
  }

  #begin(length: number): ReplyWriter {
    this.#writer.version = this.#client.version;
    this.#writer.push(length);
    return this.#writer;
  }

  #send(): void {
    const bytes = this.#writer.take();
    if (bytes !== undefined) this.#client.connection.push(bytes);
  }

  #resumeLater(): void {
    this.#client.server.clock.after(RESUME_MS, () => this.#resumeWhenDrained());
  }

  #resumeWhenDrained(): void {
    if (this.#client.connection.waitingBytes.output > WAITING_BYTES_MAX) this.#resumeLater();
    else this.#subscription?.resume();
  }
}
