/**
 * Sends a subscription's deliveries as Server-Sent Events:
 *
 *   : subscribed
 *   event: delivery   id: <delivery id>   data: <the delivery as JSON>
 *   event: revoked    data: {"deliveryId": …, "reason": …}   the client has lost the delivery
 *   event: end        data: {"error": …} or {}               the last message
 *   : still here      a heartbeat, so that proxies do not close an idle connection
 *
 * Without a group, a message's id is a position in the topic, and the stream starts with a message
 * that has only an id. A browser that reconnects sends the last id it received, and the
 * subscription resumes after it.
 *
 *   opening ──▶ open ⇄ full ──▶ ended
 *
 * While the socket's buffer is full, the engine delivers nothing more.
 */
import { PassThrough } from "node:stream";
import type { Readable } from "node:stream";
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import type {
  EncodedDelivery,
  EncodedEventsApi,
  EncodedSubscribeOptions,
  EncodedEventSubscriber,
  EncodedEventSubscription,
} from "../../engine/events/encoded-events.ts";
import { decodeEvent } from "../../models/events/messages/stored-event.ts";
import type { Clock } from "../../ports/clock.ts";
import { storedEventToJson } from "./event-json.ts";
import { startHeartbeat } from "./heartbeat.ts";
import { toHttpError } from "./http-errors.ts";

/** The amount of unsent text at which deliveries pause. */
const waitingBytesMax = 64 * 1024;

export class SubscriptionStream implements EncodedEventSubscriber {
  readonly origin: EncodedEventSubscriber["origin"];
  readonly #body = new PassThrough({ highWaterMark: waitingBytesMax });
  #subscription: EncodedEventSubscription | undefined;
  /** A delivery that arrived before open() finished. */
  #early: EncodedDelivery | undefined;

  private constructor(address: string) {
    this.origin = { protocol: "http", address };
  }

  /**
   * Subscribes and returns the stream. Rejects with the engine's error, so that an invalid request
   * gets an error response.
   */
  static async open(
    events: Pick<EncodedEventsApi, "subscribeEncoded">,
    { address = "", ...options }: EncodedSubscribeOptions & { readonly address?: string },
    clock: Clock,
  ): Promise<SubscriptionStream> {
    const stream = new SubscriptionStream(address);
    const subscription = await events.subscribeEncoded({ ...options, batchSize: 1 }, stream);
    stream.#start(subscription, clock);
    return stream;
  }

  /** The response body. Closing it closes the subscription. */
  get body(): Readable {
    return this.#body;
  }

  /** Releases the subscription and ends the stream when the server shuts down. */
  finish(): void {
    void this.#subscription?.release().catch(() => {});
    this.#end({});
  }

  /** Ends the subscription of a client that has disconnected. Its events in progress fail. */
  abandon(): void {
    void this.#subscription?.close().catch(() => {});
  }

  deliver(delivery: EncodedDelivery): boolean {
    if (this.#subscription !== undefined) return this.#write(this.#deliveryText(delivery));
    this.#early = delivery;
    return false;
  }

  revoked({ deliveryId }: EncodedDelivery, reason: string): void {
    this.#write(`event: revoked\ndata: ${JSON.stringify({ deliveryId, reason })}\n\n`);
  }

  ended(reason: string): void {
    this.#end(toHttpError(new CronosError("CLOSED", `Subscription ended: ${reason}`)).body);
  }

  #start(subscription: EncodedEventSubscription, clock: Clock): void {
    this.#subscription = subscription;
    const body = this.#body;
    const heart = startHeartbeat(body, clock, ": still here\n\n");
    body.on("drain", () => subscription.resume());
    body.once("close", () => {
      heart.cancel();
      this.abandon();
    });
    // Write something now, so that the client sees the stream open before the first delivery.
    this.#write(": subscribed\n\n");
    const resumeId = subscription.resumeId();
    if (resumeId !== undefined) this.#write(`id: ${resumeId}\n\n`);
    if (this.#early !== undefined && this.deliver(this.#early)) subscription.resume();
  }

  #deliveryText(delivery: EncodedDelivery): string {
    const { deliveryId, attempt, ackTimeoutMs, events } = delivery;
    const event = decodeEvent(must(events[0], "Delivery must hold an event"));
    const data = { ...storedEventToJson(event), deliveryId, attempt, ackTimeoutMs };
    const id = this.#subscription?.resumeId(deliveryId) ?? deliveryId;
    return `event: delivery\nid: ${id}\ndata: ${JSON.stringify(data)}\n\n`;
  }

  /** Writes text, and returns false if the stream is full or has ended. */
  #write(text: string): boolean {
    return !this.#body.writableEnded && !this.#body.destroyed && this.#body.write(text);
  }

  #end(data: object): void {
    if (!this.#body.writableEnded) this.#body.end(`event: end\ndata: ${JSON.stringify(data)}\n\n`);
  }
}
