/**
 * A subscription as Server-Sent Events:
 *
 *   : subscribed
 *   event: delivery   id: <delivery id>   data: <the delivery as JSON>
 *   event: revoked    data: {"deliveryId": …, "reason": …}   it is not this client's any more
 *   event: end        data: {"error": …} or {}               the last one
 *   : still here      now and then, so that proxies do not take silence for death
 *
 * Without a group the id of a delivery is a position in the topic; a message with only an id at the
 * start has one, too. A browser that reconnects sends the last id it received, and the subscription
 * continues after it.
 *
 *   opening ──▶ open ⇄ full ──▶ ended
 *
 * Full: the socket's buffer is full. The engine delivers nothing more until it is drained.
 */
import { PassThrough } from "node:stream";
import type { Readable } from "node:stream";
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import type {
  EncodedDelivery,
  EncodedEventsApi,
  EncodedSubscribeOptions,
  EncodedSubscriber,
  EncodedSubscription,
} from "../../engine/events/encoded-events.ts";
import { decodeEvent } from "../../models/events/messages/stored-event.ts";
import type { Clock } from "../../ports/clock.ts";
import { storedEventJson } from "./event-json.ts";
import { startHeartbeat } from "./heartbeat.ts";
import { httpError } from "./http-errors.ts";

/** Unsent characters above which the engine must pause. */
const waitingBytesMax = 64 * 1024;

export class SubscriptionStream implements EncodedSubscriber {
  readonly origin: EncodedSubscriber["origin"];
  readonly #body = new PassThrough({ highWaterMark: waitingBytesMax });
  #subscription: EncodedSubscription | undefined;
  /** Came before the subscription was open. */
  #early: EncodedDelivery | undefined;

  private constructor(address: string) {
    this.origin = { protocol: "http", address };
  }

  /** Rejects with the engine's error, so that an invalid request gets an error response. */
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

  /** What the client gets. When it is closed, the consumer is gone. */
  get body(): Readable {
    return this.#body;
  }

  /** Ends it, because the server closes. */
  finish(): void {
    void this.#subscription?.release().catch(() => {});
    this.#end({});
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
    this.#end(httpError(new CronosError("CLOSED", `Subscription ended: ${reason}`)).body);
  }

  #start(subscription: EncodedSubscription, clock: Clock): void {
    this.#subscription = subscription;
    const body = this.#body;
    const heart = startHeartbeat(body, clock, ": still here\n\n");
    body.on("drain", () => subscription.resume());
    body.once("close", () => {
      heart.cancel();
      void subscription.close().catch(() => {});
    });
    // The client learns at once that it is subscribed, not with the first delivery.
    this.#write(": subscribed\n\n");
    const resumeId = subscription.resumeId();
    if (resumeId !== undefined) this.#write(`id: ${resumeId}\n\n`);
    if (this.#early !== undefined && this.deliver(this.#early)) subscription.resume();
  }

  #deliveryText(delivery: EncodedDelivery): string {
    const { deliveryId, attempt, ackTimeoutMs, events } = delivery;
    const event = decodeEvent(must(events[0], "Delivery must hold an event"));
    const data = { ...storedEventJson(event), deliveryId, attempt, ackTimeoutMs };
    const id = this.#subscription?.resumeId(deliveryId) ?? deliveryId;
    return `event: delivery\nid: ${id}\ndata: ${JSON.stringify(data)}\n\n`;
  }

  /** Whether the stream takes more at once. */
  #write(text: string): boolean {
    return !this.#body.writableEnded && !this.#body.destroyed && this.#body.write(text);
  }

  #end(data: object): void {
    if (!this.#body.writableEnded) this.#body.end(`event: end\ndata: ${JSON.stringify(data)}\n\n`);
  }
}
