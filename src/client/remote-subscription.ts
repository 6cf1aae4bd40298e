/**
 * Implements a subscription over gRPC.
 *
 *   connecting ──headers──▶ open ──(connection lost)──▶ waiting ──(backoff)──▶ connecting
 *   any ──(close, or a permanent error)──▶ ended
 *
 * A member of a group reconnects under its name, reports its events in progress, and keeps them.
 * Buffered events are dropped, and the server delivers them again.
 *
 * The server forgets a private subscription (one without a group) when it disconnects. If retries
 * are enabled, a new subscription resumes after the last event that a handler took. Otherwise the
 * subscription ends with the error.
 *
 * Each delivery has one event, because only whole deliveries can be acknowledged.
 */
import { status } from "@grpc/grpc-js";
import type { Client, ClientDuplexStream, Metadata, ServiceError } from "@grpc/grpc-js";
import { isError } from "../base/any-realm.ts";
import { CronosError } from "../base/errors.ts";
import type { PullSubscription, InProgressDelivery } from "../engine/events/pull-subscription.ts";
import { iterateEvents } from "../engine/events/pull-subscription.ts";
import type { EventDelivery, SubscribeOptions } from "../engine/events/events-api.ts";
import { cancelledReason, isRecallReason } from "../models/events/groups/unanswered.ts";
import { backoffMs } from "../ports/backoff.ts";
import type { Clock, Timer } from "../ports/clock.ts";
import { RealRandom } from "../ports/real-random.ts";
import { errorFromStatus } from "../protocols/grpc/messages/grpc-status.ts";
import type { SubscribeRequest } from "../protocols/grpc/messages/messages.ts";
import { messageCodecByName } from "../protocols/grpc/messages/proto-file.ts";
import {
  priorityOrderConfirmedHeader,
  warningHeader,
} from "../protocols/grpc/services/subscribe.ts";
import type { ConnectionLossReporter } from "./connection-warnings.ts";
import { decodeSingleDelivery } from "./decode-delivery.ts";
import { PrefetchBuffer } from "./prefetch-buffer.ts";
import type { AckStream } from "./remote-acks.ts";
import type { RpcClient } from "./rpc-client.ts";
import { RemoteEventDelivery } from "./remote-event-delivery.ts";

/** The delay before resubscribing. After a restart, it adds to the connection's reconnect delay. */
const backoff = { firstMs: 50, maxMs: 400 };

/**
 * If handlers block the event loop for this long, messages that arrived meanwhile are read first.
 */
const BLOCKED_MS = 10;

/** How long close() waits for the server to confirm. Older servers never do. */
const LEAVE_MS_MAX = 1000;

/** The number of random bytes in a generated member name, enough to make collisions negligible. */
const memberNameBytes = 12;
/** The default limit on the number of events that a consumer holds. */
const creditsMax = 1000;

interface RemoteSubscriptionDependencies {
  readonly calls: RpcClient;
  readonly acks: Pick<AckStream, "send">;
  readonly clock: Clock;
  /** The number of handlers that take events concurrently. */
  readonly handlers: number;
  warn(message: string): void;
  readonly connection?: ConnectionLossReporter;
  /** Called when the subscription has ended. */
  ended(subscription: RemoteSubscription): void;
}

type Stream = ClientDuplexStream<Buffer, Buffer>;

export class RemoteSubscription implements PullSubscription {
  readonly #deps: RemoteSubscriptionDependencies;
  readonly #request: SubscribeRequest;
  readonly #isPrivate: boolean;
  #stream: Stream | undefined;
  /** The latest stream that the server has accepted. */
  #accepted: Stream | undefined;
  /** The stream's direct connection, or undefined for the first connection. */
  #owner: Client | undefined;
  /** The number of events that have left the buffer and whose lease is being checked. */
  #checking = 0;
  #retry: Timer | undefined;
  #retries = 0;
  /** Whether the server has accepted the subscription at least once. */
  #wasOpen = false;
  /** The position from which a subscription without a group resumes after reconnecting. */
  #resumeId = "";
  /**
   * Shared by all events received on the current connection, so that each can tell when its
   * consumer group has ended.
   */
  #group = { hasEnded: false };
  /** Why the connection was lost, and the monotonic time of that. Undefined while connected. */
  #loss: { readonly cause: CronosError; readonly at: number } | undefined;
  /** Resolves when the lost connection is back, or the subscription has ended. */
  #resubscribed: Promise<void> | undefined;
  #onResubscribed: (() => void) | undefined;
  readonly #fetched = new PrefetchBuffer<RemoteEventDelivery>();
  /** Whether the current server allows buffered events to be handled in priority order. */
  #isByPriority = false;
  /** The events that handlers have taken and not yet acked or nacked, keyed by delivery id. */
  readonly #inProgress = new Map<string, RemoteEventDelivery>();
  /** The delivery ids whose acknowledgement is still in flight. */
  readonly #acksInFlight = new Set<string>();
  /** The ids of revoked deliveries whose handlers are still running. */
  readonly #revokedInProgress = new Set<string>();
  /** The limit on unacknowledged events that was last sent to the server, or 0 if none was sent. */
  #credits = 0;
  #waiting: (() => void)[] = [];
  #isWaking = false;
  /** The time at which a handler first took an event in the current event loop tick. */
  #firstDequeueAt: number | undefined;
  /** The time since which handlers have blocked the event loop, so that no messages were read. */
  #blockedSince: number | undefined;
  readonly #keepAliveTimer: Timer;
  #end: { readonly error?: CronosError } | undefined;
  #leavePromise: Promise<void> | undefined;

  constructor(options: SubscribeOptions, deps: RemoteSubscriptionDependencies) {
    this.#deps = deps;
    this.#isPrivate = options.group === undefined;
    this.#request = subscribeRequest(options, deps.handlers);
    // Keep the process alive even while disconnected.
    this.#keepAliveTimer = deps.clock.keepAlive();
    this.#connect();
  }

  async close(): Promise<void> {
    if (this.#end === undefined) {
      // Before the stream ends, the server must learn which events handlers are still working on.
      for (const event of this.#inProgress.values()) event.reportInProgress();
      if (!this.#isPrivate) this.#leavePromise = this.#leave();
      this.#finish({});
    }
    await this.#leavePromise;
  }

  /**
   * Leaves the group explicitly. Otherwise the server would count an attempt for events that have
   * not reached a handler yet.
   */
  async #leave(): Promise<void> {
    const stream = this.#stream;
    if (stream === undefined) return;
    this.#sendRequest({ leaves: true, held_delivery_ids: this.#heldIds });
    this.#stream = undefined;
    const timeout = this.#deps.clock.after(LEAVE_MS_MAX, () => stream.cancel());
    await new Promise((resolve) => stream.once("status", resolve));
    timeout.cancel();
  }

  get #heldIds(): string[] {
    return [...this.#inProgress.keys(), ...this.#acksInFlight];
  }

  async abandon(error: string): Promise<void> {
    const answers = Array.from(this.#inProgress.values(), (event) => event.nack(error));
    await Promise.all(answers.map((answer) => answer.catch(() => undefined)));
    this.#finish({});
  }

  [Symbol.asyncIterator](): AsyncIterator<EventDelivery> {
    return iterateEvents(this);
  }

  async take(): Promise<InProgressDelivery | undefined> {
    for (;;) {
      // An await costs as much as the rest of this method while promise hooks are enabled.
      if (this.#isBlocked()) await this.#yieldToEventLoop();
      const isOvertaking = this.#fetched.isNextOvertaking;
      const event = this.#fetched.shift();
      if (event !== undefined) {
        if (event.isRevoked) continue;
        if (!event.isFresh) {
          this.#checking++;
          const isOurs = await event.holdsLease();
          this.#checking--;
          if (!isOurs) continue;
        }
        // Skip the event if the subscription was closed meanwhile: closing returned it to the
        // server.
        if (this.#end !== undefined) continue;
        this.#inProgress.set(event.deliveryId, event);
        this.#resumeId = event.resumeId;
        // Report an event that is taken out of order, because the server assumes that handlers take
        // events in the order sent.
        if (isOvertaking) event.reportInProgress();
        this.#recordDequeue();
        return event;
      }
      if (this.#end?.error !== undefined) throw this.#end.error;
      if (this.#end !== undefined) return undefined;
      this.#requestMore();
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
  }

  /**
   * Records that a transaction has acked or nacked these deliveries. Ids of other subscriptions are
   * ignored.
   */
  markSettled(deliveryIds: readonly string[]): void {
    for (const deliveryId of deliveryIds) this.#inProgress.get(deliveryId)?.markSettled();
  }

  /** Returns the topic if a handler of this subscription has the delivery. */
  topicOf(deliveryId: string): string | undefined {
    return this.#inProgress.has(deliveryId) ? this.#request.topic : undefined;
  }

  #recordDequeue(): void {
    const { clock } = this.#deps;
    if (this.#firstDequeueAt !== undefined) return;
    this.#firstDequeueAt = clock.monotonic();
    clock.soon(() => {
      this.#firstDequeueAt = undefined;
    });
  }

  /** Whether handlers have blocked the event loop. */
  #isBlocked(): boolean {
    const since = this.#firstDequeueAt;
    return since !== undefined && this.#deps.clock.monotonic() - since >= BLOCKED_MS;
  }

  /**
   * Unread messages may revoke buffered events or bring events of higher priority. Yielding also
   * sends pending acknowledgements before the next handlers block again.
   */
  async #yieldToEventLoop(): Promise<void> {
    const { clock } = this.#deps;
    this.#blockedSince ??= this.#firstDequeueAt;
    // Wait two ticks, because sockets are polled between them.
    for (let ticks = 0; ticks < 2; ticks++) await new Promise<void>((done) => clock.soon(done));
    this.#blockedSince = undefined;
  }

  /**
   * Resumes the waiting handlers once all received messages are read: later messages may revoke
   * earlier deliveries.
   */
  #wakeSoon(): void {
    if (this.#isWaking || this.#waiting.length === 0) return;
    this.#isWaking = true;
    this.#deps.clock.soon(() => {
      this.#isWaking = false;
      for (const resolve of this.#waiting.splice(0, this.#fetched.size)) resolve();
    });
  }

  /**
   * Never returns an event, because buffered events may have been revoked. take() checks for that.
   */
  takeAfter(): undefined {
    return undefined;
  }

  /**
   * Raises the limit on unacknowledged events if the consumer has reached it and asks for another
   * event. Such a consumer collects events before it acknowledges them, and would otherwise stall.
   */
  #requestMore(): void {
    const held = this.#inProgress.size;
    if (this.#request.max_buffer_size > 0 || held < this.#deps.handlers) return;
    if (held < this.#credits || this.#stream === undefined) return;
    this.#credits = Math.min(2 * held + this.#deps.handlers, creditsMax);
    this.#sendRequest({ max_buffer_size: this.#credits });
  }

  #sendRequest(more: Partial<SubscribeRequest>): void {
    const occupied = {
      occupied_handlers: Math.min(this.#revokedInProgress.size, this.#deps.handlers),
    };
    const request = { ...this.#request, ...occupied, ...more };
    this.#stream?.write(messageCodecByName("SubscribeRequest").serialize(request));
  }

  /**
   * Moves the subscription to the topic's current shard. The old stream stays open until the new
   * stream has replaced it, or the server could reassign events that handlers have just started.
   * A private subscription stays where it began, because switching would end it.
   */
  reroute(): void {
    const old = this.#stream;
    // A request that is still in flight could arrive after the new one, and replace it.
    if (old === undefined || old !== this.#accepted) return;
    if (this.#end !== undefined || this.#isPrivate) return;
    if (this.#checking > 0 || this.#deps.calls.ownerOf(this.#request.topic) === this.#owner) return;
    this.#fetched.clear();
    const cancel = (): void => old.cancel();
    this.#connect().once("metadata", cancel).once("status", cancel);
  }

  #connect(): Stream {
    this.#owner = this.#deps.calls.ownerOf(this.#request.topic);
    this.#retry = undefined;
    const stream = this.#deps.calls.stream("EventService", "Subscribe", this.#owner);
    this.#stream = stream;
    this.#credits = 0;
    this.#isByPriority = false;
    stream.on("metadata", (metadata: Metadata) => {
      this.#isByPriority = metadata.get(priorityOrderConfirmedHeader).length > 0;
      const [warning] = metadata.get(warningHeader);
      if (warning !== undefined && !this.#wasOpen) this.#deps.warn(warning.toString());
      this.#wasOpen = true;
      this.#accepted = stream;
      this.#loss = undefined;
      this.#endOutage();
      this.#deps.connection?.connected();
      this.#retries = 0;
      // Leases may have expired while disconnected. Extending them detects that and notifies the
      // handlers.
      for (const event of this.#inProgress.values()) event.reportInProgress();
    });
    stream.on("data", (message: Buffer) => {
      if (this.#stream !== stream || this.#end !== undefined) return;
      this.#received(message);
      this.reroute();
    });
    stream.on("error", (failure: ServiceError) => this.#lost(stream, errorFromStatus(failure)));
    stream.on("end", () => {
      this.#lost(stream, new CronosError("UNAVAILABLE", "Subscribe: the server ended the stream"));
    });
    this.#sendRequest({
      // `replay` moves the group's position, which must not happen again on reconnecting.
      replay: this.#request.replay && !this.#wasOpen,
      ...(this.#isPrivate && this.#retryMs > 0 ? { resume_id: this.#resumeId } : {}),
      held_delivery_ids: this.#heldIds,
    });
    return stream;
  }

  #received(message: Buffer): void {
    const delivery = decodeSingleDelivery(message);
    if (delivery === undefined) return;
    const { deliveryId } = delivery;
    if (delivery.event === undefined) {
      if ("revoked" in delivery) this.#receivedRevocation(deliveryId, delivery.revoked);
      else this.#resumeId = delivery.resumeId;
      return;
    }
    const { acks, clock } = this.#deps;
    const event: RemoteEventDelivery = new RemoteEventDelivery(delivery, {
      acks,
      clock,
      onAnswered: () => {
        this.#inProgress.delete(deliveryId);
        this.#acksInFlight.add(deliveryId);
        if (this.#revokedInProgress.delete(deliveryId)) this.#sendRequest({});
      },
      onSettled: () => this.#acksInFlight.delete(deliveryId),
      onLost: () => this.#revoked(deliveryId, event.recallReason ?? lostReason(event)),
      resubscribed: () => this.#resubscribed,
      isReturning: this.#canResume,
      group: this.#group,
      receivedAt: this.#blockedSince ?? clock.monotonic(),
    });
    this.#fetched.push(event, this.#isByPriority ? event.priority : 0);
    this.#wakeSoon();
  }

  /**
   * A recall is meant for buffered events, but a handler may have taken one while it was in flight.
   * That handler continues, and is aborted only if the server refuses to return the event.
   */
  #receivedRevocation(deliveryId: string, reason: string): void {
    const running = this.#inProgress.get(deliveryId);
    if (running === undefined || !isRecallReason(reason)) return this.#revoked(deliveryId, reason);
    running.recallReason = reason;
    running.reportInProgress();
  }

  #revoked(deliveryId: string, reason: string): void {
    const revokedError = new CronosError("CLOSED", `Delivery was revoked: ${reason}`);
    this.#inProgress.get(deliveryId)?.revoke(revokedError);
    if (this.#inProgress.delete(deliveryId)) {
      this.#revokedInProgress.add(deliveryId);
      this.#sendRequest({});
    }
    for (const event of this.#fetched) {
      if (event.deliveryId !== deliveryId) continue;
      event.revoke(revokedError);
      // Nack a cancelled event that is still buffered. The server may assume that a handler has it,
      // and counts it as in progress until it is acked or nacked.
      if (reason === cancelledReason) event.nack().catch(() => {});
    }
  }

  #lost(stream: Stream, error: CronosError): void {
    if (this.#stream !== stream || this.#end !== undefined) return;
    this.#stream = undefined;
    this.#fetched.clear();
    const now = this.#deps.clock.monotonic();
    const { cause, at } = (this.#loss ??= { cause: error, at: now });
    const elapsedMs = now - at;
    // A group member never stops reconnecting, as its position is stored.
    const isLate = this.#isPrivate && elapsedMs > this.#retryMs;
    if (!this.#canResume || !isWorthRetrying(error) || isLate) {
      this.#finish({ error });
      return;
    }
    if (this.#isPrivate) {
      this.#group.hasEnded = true;
      this.#group = { hasEnded: false };
    }
    this.#deps.connection?.failed(error, { cause, elapsedMs });
    this.#resubscribed ??= new Promise((resolve) => (this.#onResubscribed = resolve));
    const delayMs = backoffMs(backoff, this.#retries++);
    this.#retry = this.#deps.clock.after(delayMs, () => this.#connect());
  }

  #endOutage(): void {
    this.#resubscribed = undefined;
    this.#onResubscribed?.();
  }

  get #retryMs(): number {
    return this.#deps.calls.retryMs;
  }

  /** Whether the subscription can resume on a new connection. */
  get #canResume(): boolean {
    if (!this.#isPrivate) return true;
    return this.#retryMs > 0 && (this.#resumeId !== "" || !this.#wasOpen);
  }

  #finish(end: { readonly error?: CronosError }): void {
    if (this.#end !== undefined) return;
    this.#end = end;
    this.#endOutage();
    this.#retry?.cancel();
    this.#keepAliveTimer.cancel();
    this.#fetched.clear();
    this.#stream?.cancel();
    for (const resolve of this.#waiting.splice(0)) resolve();
    this.#deps.ended(this);
  }
}

/** Explains a refused lease extension. The server keeps no record of why the delivery ended. */
function lostReason({ isLastAttempt }: RemoteEventDelivery): string {
  const next = isLastAttempt ? "is a dead letter" : "will run again";
  return (
    `Its lease ran out before it could be extended, so it ${next} unless this handler still ` +
    "acknowledges it; or it was cancelled, replaced or moved meanwhile"
  );
}

function newMemberName(): string {
  return Buffer.from(new RealRandom().bytes(memberNameBytes)).toString("hex");
}

/** Returns whether the server is unreachable or busy, so that a retry may help. */
function isWorthRetrying(error: CronosError): boolean {
  const { cause } = error;
  if (error.kind === "retry") return true;
  return isError(cause) && "code" in cause && cause.code === status.UNAVAILABLE;
}

function subscribeRequest(options: SubscribeOptions, handlers: number): SubscribeRequest {
  const { from = "earliest" } = options;
  const edges = { earliest: 0, latest: -1 };
  return {
    consumer_group: options.group ?? "",
    topic: options.topic,
    partition_id: options.partition ?? -1,
    start_offset: typeof from === "number" ? from : edges[from],
    max_buffer_size: options.credits ?? 0,
    subscription_id: options.subscriptionId ?? newMemberName(),
    replay: options.replay ?? false,
    max_batch_size: 1,
    handlers,
    returns: options.group !== undefined,
    held_delivery_ids: [],
    occupied_handlers: 0,
    leaves: false,
    by_priority: options.group !== undefined,
  };
}
