/**
 * Serves Subscribe. The first request on the stream has the parameters. Later requests can only
 * update the consumer's capacity, or leave the group. Closing the sending side has no effect
 * (grpcurl does so immediately). The subscription also ends when the client cancels or disconnects.
 *
 *   waiting ──(first message)──▶ opening ──▶ open ⇄ full ──▶ closed
 *
 * A subscription is full when `bufferedBytesMax` are queued for the client's socket. The engine
 * then delivers nothing until half of that is sent, so a slow client costs disk, not memory.
 */
import type { Readable } from "node:stream";
import { Metadata, status } from "@grpc/grpc-js";
import type { ServerDuplexStream } from "@grpc/grpc-js";
import type {
  EncodedDelivery,
  EncodedEventsApi,
  EncodedSubscribeOptions,
  EncodedEventSubscriber,
  EncodedEventSubscription,
} from "../../../engine/events/encoded-events.ts";
import type { StartPosition } from "../../../engine/events/events-api.ts";
import { fieldIfSet } from "../messages/convert-messages.ts";
import { encodeDelivery, encodeResumeId } from "../messages/encode-delivery.ts";
import { toGrpcStatus } from "../messages/grpc-status.ts";
import { failCall } from "./long-lived-call-registry.ts";
import type { LongLivedCallRegistry } from "./long-lived-call-registry.ts";
import type { SubscribeRequest } from "../messages/messages.ts";
import { StreamPacer } from "./stream-pacer.ts";

/** The response header with a UTF-8 warning for the client to log. */
export const warningHeader = "cronos-warning-bin";

/** The response header that confirms `by_priority`. Older servers assume the order of arrival. */
export const priorityOrderConfirmedHeader = "cronos-by-priority";

/** The number of bytes queued for one client's socket at which delivery pauses. */
const bufferedBytesMax = 2 * 1024 * 1024;

/** The default message size limit of gRPC clients, which end a call that exceeds it. */
const clientBytesMax = 4 * 1024 * 1024;

/** A worker that resumes after its timeouts sends a request for each of thousands of events. */
export const REQUESTS_PER_TURN_MAX = 256;

type SubscribeCall = ServerDuplexStream<SubscribeRequest, Buffer>;

/** Serves EventService.Subscribe. */
export function subscribeHandler(
  events: Pick<EncodedEventsApi, "subscribeEncoded">,
  live: LongLivedCallRegistry,
  pacer: StreamPacer,
): (call: SubscribeCall) => void {
  return (call) => {
    const subscriber = new CallSubscriber(call, live);
    call.on("data", (request: SubscribeRequest) => subscriber.requested(events, request));
    call.once("end", () => subscriber.requestsEnded());
    limitRequestsPerTurn(call, pacer);
  };
}

/** Pauses the stream for the rest of a turn of the event loop in which it has had many requests. */
export function limitRequestsPerTurn(requests: Readable, pacer = new StreamPacer()): void {
  const paced = { requestsMax: REQUESTS_PER_TURN_MAX, resume: () => void requests.resume() };
  requests.on("data", () => {
    if (!pacer.count(paced)) requests.pause();
  });
}

/** Converts a SubscribeRequest to the engine's options. */
export function subscribeOptionsFromRequest(request: SubscribeRequest): EncodedSubscribeOptions {
  return {
    topic: request.topic,
    from: startPosition(request.start_offset),
    replay: request.replay,
    ...(request.partition_id === -1 ? {} : { partition: request.partition_id }),
    ...fieldIfSet("group", request.consumer_group),
    ...fieldIfSet("credits", request.max_buffer_size),
    ...fieldIfSet("batchSize", request.max_batch_size),
    ...fieldIfSet("subscriptionId", request.subscription_id),
    ...fieldIfSet("handlers", request.handlers),
    ...fieldIfSet("occupied", request.occupied_handlers),
    ...fieldIfSet("resumeId", request.resume_id),
    ...(request.returns ? { heldIds: request.held_delivery_ids } : {}),
    ...(takesByPriority(request) ? { takesByPriority: true } : {}),
  };
}

/**
 * Returns whether the client may handle events in priority order. That requires a group: without
 * one, resuming depends on the order of delivery.
 */
function takesByPriority(request: SubscribeRequest): boolean {
  return request.by_priority && request.consumer_group !== "";
}

function startPosition(startOffset: number): StartPosition {
  if (startOffset === -1) return "latest";
  return startOffset === 0 ? "earliest" : startOffset;
}

function tooLargeError(size: number): string {
  return (
    `Subscription ended when this event was sent, as a message of ${size} bytes: gRPC clients ` +
    `accept ${clientBytesMax} unless their limit for received messages is raised`
  );
}

/** A subscriber that writes the engine's deliveries to a gRPC call. */
class CallSubscriber implements EncodedEventSubscriber {
  readonly #call: SubscribeCall;
  readonly #live: LongLivedCallRegistry;
  readonly #forget: () => void;
  #subscription: EncodedEventSubscription | undefined;
  #bufferedBytes = 0;
  #full = false;
  #hasRequest = false;
  #wantsRevocations = false;
  #takesByPriority = false;
  /** Whether the client keeps its events in progress when the call ends. */
  #reconnects = false;
  /** Whether the client is connect(), which accepts messages of any size. */
  #acceptsAnySize = false;
  /** Whether the subscription has no group and its client wants resume ids. */
  #isResumable = false;
  /** A delivery that arrived before the subscription opened, and must wait for its resume id. */
  #earlyDelivery: EncodedDelivery | undefined;
  /**
   * The first delivery above `clientBytesMax`, which may be the reason if the client ends the call.
   */
  #tooLarge: { readonly deliveryId: string; readonly size: number } | undefined;
  #closed = false;
  /** The deliveries that the client reported as still in progress when it left. */
  #heldIds: readonly string[] | undefined;

  constructor(call: SubscribeCall, live: LongLivedCallRegistry) {
    this.#call = call;
    this.#live = live;
    this.#forget = live.add((reason) => void this.#shutDown(reason));
    call.once("cancelled", () => this.#clientEnded());
    call.once("close", () => this.#close());
  }

  get origin(): EncodedEventSubscriber["origin"] {
    return { protocol: "grpc", address: this.#call.getPeer() };
  }

  requested(events: Pick<EncodedEventsApi, "subscribeEncoded">, request: SubscribeRequest): void {
    if (!this.#hasRequest) {
      void this.#open(events, request);
      return;
    }
    if (request.leaves) {
      this.#leave(request.held_delivery_ids);
      return;
    }
    if (request.max_buffer_size > 0) this.#subscription?.allow(request.max_buffer_size);
    this.#subscription?.occupied(request.occupied_handlers);
  }

  async #open(
    events: Pick<EncodedEventsApi, "subscribeEncoded">,
    request: SubscribeRequest,
  ): Promise<void> {
    this.#hasRequest = true;
    this.#wantsRevocations = request.handlers > 0;
    this.#takesByPriority = takesByPriority(request);
    this.#isResumable = request.consumer_group === "" && request.resume_id !== undefined;
    this.#reconnects = request.returns;
    this.#acceptsAnySize = request.returns || this.#isResumable;
    if (this.#live.draining) {
      this.#end(status.UNAVAILABLE, "Server is shutting down");
      return;
    }
    try {
      const subscription = await events.subscribeEncoded(
        subscribeOptionsFromRequest(request),
        this,
      );
      if (this.#closed) await subscription.close(undefined, this.#heldIds);
      else this.#opened(subscription);
    } catch (thrown) {
      this.#close();
      failCall(this.#call, toGrpcStatus(thrown));
    }
  }

  /** Handles the client's half-close, which is an error if no request was sent. */
  requestsEnded(): void {
    if (!this.#hasRequest) this.#end(status.INVALID_ARGUMENT, "Subscribe: no request was sent");
  }

  #opened(subscription: EncodedEventSubscription): void {
    this.#subscription = subscription;
    const metadata = new Metadata();
    const { warning } = subscription;
    if (warning !== undefined) metadata.set(warningHeader, Buffer.from(warning, "utf8"));
    if (this.#takesByPriority) metadata.set(priorityOrderConfirmedHeader, "1");
    this.#call.sendMetadata(metadata);
    if (this.#isResumable) {
      this.#call.write(encodeResumeId(subscription.resumeId() ?? ""));
      if (this.#earlyDelivery !== undefined && this.deliver(this.#earlyDelivery))
        subscription.resume();
    }
    // Resume delivery if the send buffer filled up and drained again before subscribe() resolved.
    if (this.#full && this.#bufferedBytes === 0) this.#resume();
  }

  deliver(delivery: EncodedDelivery): boolean {
    if (this.#closed) return false;
    if (this.#isResumable && this.#subscription === undefined) {
      this.#earlyDelivery = delivery;
      return false;
    }
    const message = this.#messageOf(delivery);
    const size = message.length;
    const isTooLarge = size > clientBytesMax && !this.#acceptsAnySize;
    if (isTooLarge) this.#tooLarge ??= { deliveryId: delivery.deliveryId, size };
    this.#bufferedBytes += size;
    this.#full = this.#bufferedBytes >= bufferedBytesMax;
    this.#call.write(message, () => this.#sent(size));
    return !this.#full;
  }

  #messageOf(delivery: EncodedDelivery): Buffer {
    const message = encodeDelivery(delivery);
    if (!this.#isResumable) return message;
    const id = this.#subscription?.resumeId(delivery.deliveryId) ?? "";
    return Buffer.concat([message, encodeResumeId(id)]);
  }

  revoked({ deliveryId }: EncodedDelivery, reason: string): void {
    if (!this.#wantsRevocations || this.#closed) return;
    this.#call.write(encodeDelivery({ deliveryId, revoked: reason }));
  }

  ended(reason: string, { isPassing } = { isPassing: false }): void {
    this.#subscription = undefined;
    this.#end(isPassing || this.#live.draining ? status.UNAVAILABLE : status.ABORTED, reason);
  }

  #sent(size: number): void {
    this.#bufferedBytes -= size;
    if (this.#full && this.#bufferedBytes <= bufferedBytesMax / 2) this.#resume();
  }

  #resume(): void {
    if (this.#subscription === undefined) return;
    this.#full = false;
    this.#subscription.resume();
  }

  /** Unlike close(), release() lets the client keep its events in progress, and fails none. */
  async #shutDown(reason: string): Promise<void> {
    const unsent = this.#reconnects ? [] : undefined;
    const released = this.#subscription?.release(unsent).catch(() => undefined);
    // The client discards its buffer when the call ends. If its topic's shard had not stopped yet,
    // each acknowledgement would make it count another of those events as started.
    if (this.#reconnects && released !== undefined) await this.#live.delayEnd(released);
    // A close() must not overtake a release that is still in progress.
    this.#subscription = undefined;
    this.#end(status.UNAVAILABLE, reason);
  }

  #end(code: status, details: string): void {
    this.#close();
    failCall(this.#call, { code, details });
  }

  #leave(heldIds: readonly string[]): void {
    if (this.#closed) return;
    this.#heldIds = heldIds;
    this.#close();
    this.#call.end();
  }

  /** Handles a client that has cancelled the call or disconnected. */
  #clientEnded(): void {
    if (this.#tooLarge !== undefined && !this.#closed) {
      const { deliveryId, size } = this.#tooLarge;
      void this.#subscription?.brokeOn(deliveryId, tooLargeError(size)).catch(() => undefined);
    }
    this.#close();
  }

  #close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#forget();
    // The engine delivers unacknowledged events to other consumers, in the background.
    void this.#subscription?.close(undefined, this.#heldIds).catch(() => undefined);
  }
}
