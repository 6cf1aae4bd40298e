/**
 * A subscription over the network.
 *
 *   connecting ──headers──▶ open ──(connection lost)──▶ waiting ──(backoff)──▶ connecting
 *   any ──(close, or an end that trying again would not change)──▶ ended
 *
 * A member of a group reconnects under its name, reports its events in progress, and keeps them.
 * Events that were received and not started are dropped, and the server delivers them again. The
 * server forgets private subscriptions. Another one continues behind the last event that was taken,
 * if calls are made again at all; otherwise the subscription ends with the error.
 *
 * One event per delivery: an event can be acknowledged separately only if it was delivered
 * separately.
 */
import { status } from "@grpc/grpc-js";
import type { Client, ClientDuplexStream, Metadata, ServiceError } from "@grpc/grpc-js";
import { isError } from "../base/any-realm.ts";
import { CronosError } from "../base/errors.ts";
import type { EventSource, TakenEvent } from "../engine/events/event-source.ts";
import { eventsOf } from "../engine/events/event-source.ts";
import type { EventDelivery, SubscribeOptions } from "../engine/events/events-api.ts";
import { cancelledReason } from "../models/events/groups/unanswered.ts";
import { backoffMs } from "../ports/backoff.ts";
import type { Clock, Timer } from "../ports/clock.ts";
import { RealRandom } from "../ports/real-random.ts";
import { errorOfStatus } from "../protocols/grpc/messages/grpc-status.ts";
import type { SubscribeRequest } from "../protocols/grpc/messages/messages.ts";
import { messageDefinition } from "../protocols/grpc/messages/proto-file.ts";
import { byPriorityMetadata, warningMetadata } from "../protocols/grpc/services/subscribe.ts";
import type { ConnectionWarnings } from "./connection-warnings.ts";
import { decodeSingleDelivery } from "./decode-delivery.ts";
import { PrefetchBuffer } from "./prefetch-buffer.ts";
import type { RemoteAcks } from "./remote-acks.ts";
import type { RemoteCalls } from "./remote-calls.ts";
import { RemoteEvent } from "./remote-event.ts";

/** A restart may go unnoticed for this maximum plus that of the connection (remote-calls.ts). */
const backoff = { firstMs: 50, maxMs: 400 };

/**
 * If handlers block the event loop for this long, messages that arrived meanwhile are read first.
 */
const BLOCKED_MS = 10;

/** How long close() waits for the server. Older ones do not answer. */
const LEAVE_MS_MAX = 1000;

/** Of a name that no other member has by chance. */
const memberNameBytes = 12;
/** Default number of events that a consumer may hold. */
const creditsMax = 1000;

interface Parts {
  readonly calls: RemoteCalls;
  readonly acks: Pick<RemoteAcks, "send">;
  readonly clock: Clock;
  /** Handlers that take events, in their order. */
  readonly handlers: number;
  warn(message: string): void;
  readonly connection?: ConnectionWarnings;
  /** The subscription is over. */
  ended(subscription: RemoteSubscription): void;
}

type Stream = ClientDuplexStream<Buffer, Buffer>;

export class RemoteSubscription implements EventSource {
  readonly #parts: Parts;
  readonly #request: SubscribeRequest;
  readonly #isPrivate: boolean;
  #stream: Stream | undefined;
  /** The connection of the stream, if that is one to the shard of the topic. */
  #owner: Client | undefined;
  /** Events that have left the buffer, and are not in work yet. */
  #checking = 0;
  #retry: Timer | undefined;
  #retries = 0;
  /** The server accepted the subscription at least once. */
  #wasOpen = false;
  /** Of a private subscription: where another one continues. */
  #resumeId = "";
  /** Shared by the events of the current connection, answered or not. */
  #group = { hasEnded: false };
  /** Monotonic ms, while there is no connection. */
  #lostAt: number | undefined;
  readonly #fetched = new PrefetchBuffer<RemoteEvent>();
  /** The server of this connection lets urgent events overtake others in the buffer. */
  #isByPriority = false;
  /** Events that were taken and not answered, by delivery id. */
  readonly #inWork = new Map<string, RemoteEvent>();
  /** Settled events whose acknowledgement the server may not have yet, by delivery id. */
  readonly #unsettled = new Set<string>();
  /** Events that were revoked while a handler works on them, by delivery id. */
  readonly #strays = new Set<string>();
  /** The credits that were sent to the server; 0: none. */
  #credits = 0;
  #waiting: (() => void)[] = [];
  #isWaking = false;
  /** When the first event of this turn of the event loop was taken. */
  #takenAt: number | undefined;
  /** Nothing was read from then on until now. */
  #deafSince: number | undefined;
  readonly #alive: Timer;
  #end: { readonly error?: CronosError } | undefined;
  #left: Promise<void> | undefined;

  constructor(options: SubscribeOptions, parts: Parts) {
    this.#parts = parts;
    this.#isPrivate = options.group === undefined;
    this.#request = subscribeRequest(options, parts.handlers);
    // Also while the server is away.
    this.#alive = parts.clock.keepAlive();
    this.#connect();
  }

  async close(): Promise<void> {
    if (this.#end === undefined) {
      // Events in progress are still ours: the server must know that before the stream ends.
      for (const event of this.#inWork.values()) event.keep();
      if (!this.#isPrivate) this.#left = this.#leave();
      this.#finish({});
    }
    await this.#left;
  }

  /** Otherwise the server would count an attempt for events that are on their way to a handler. */
  async #leave(): Promise<void> {
    const stream = this.#stream;
    if (stream === undefined) return;
    this.#tell({ leaves: true, held_delivery_ids: this.#heldIds });
    this.#stream = undefined;
    const patience = this.#parts.clock.after(LEAVE_MS_MAX, () => stream.cancel());
    await new Promise((resolve) => stream.once("status", resolve));
    patience.cancel();
  }

  get #heldIds(): string[] {
    return [...this.#inWork.keys(), ...this.#unsettled];
  }

  async abandon(error: string): Promise<void> {
    const answers = Array.from(this.#inWork.values(), (event) => event.nack(error));
    await Promise.all(answers.map((answer) => answer.catch(() => undefined)));
    this.#finish({});
  }

  [Symbol.asyncIterator](): AsyncIterator<EventDelivery> {
    return eventsOf(this);
  }

  async take(): Promise<TakenEvent | undefined> {
    for (;;) {
      await this.#readOn();
      const isOvertaking = this.#fetched.isNextOvertaking;
      const event = this.#fetched.shift();
      if (event !== undefined) {
        if (event.isTakenAway) continue;
        this.#checking++;
        const isOurs = await event.isStillOurs();
        this.#checking--;
        if (!isOurs) continue;
        // It was closed meanwhile, and has given the event back.
        if (this.#end !== undefined) continue;
        this.#inWork.set(event.deliveryId, event);
        this.#resumeId = event.resumeId;
        // The server assumes that handlers take events in the order in which it sent them.
        if (isOvertaking) event.keep();
        this.#taken();
        return event;
      }
      if (this.#end?.error !== undefined) throw this.#end.error;
      if (this.#end !== undefined) return undefined;
      this.#askForMore();
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
  }

  /** A transaction has settled these, and maybe events of other subscriptions. */
  answered(deliveryIds: readonly string[]): void {
    for (const deliveryId of deliveryIds) this.#inWork.get(deliveryId)?.answeredElsewhere();
  }

  #taken(): void {
    const { clock } = this.#parts;
    if (this.#takenAt !== undefined) return;
    this.#takenAt = clock.monotonic();
    clock.soon(() => {
      this.#takenAt = undefined;
    });
  }

  /**
   * Reads what came while handlers let nothing else run: events may have been taken back, or be
   * more urgent. What they did is acknowledged, too, before the next ones do the same.
   */
  async #readOn(): Promise<void> {
    const { clock } = this.#parts;
    const since = this.#takenAt;
    if (since === undefined || clock.monotonic() - since < BLOCKED_MS) return;
    this.#deafSince ??= since;
    // Between two of them there is one for the sockets.
    for (let turn = 0; turn < 2; turn++) await new Promise<void>((done) => clock.soon(done));
    this.#deafSince = undefined;
  }

  /**
   * Resumes the waiting handlers once all received messages are read: later messages may revoke
   * earlier deliveries.
   */
  #wakeSoon(): void {
    if (this.#isWaking || this.#waiting.length === 0) return;
    this.#isWaking = true;
    this.#parts.clock.soon(() => {
      this.#isWaking = false;
      for (const resolve of this.#waiting.splice(0, this.#fetched.size)) resolve();
    });
  }

  /** The server may have revoked the buffered events: see take(). */
  takeAfter(): undefined {
    return undefined;
  }

  /** A consumer that holds all it was given and wants more collects events before it answers. */
  #askForMore(): void {
    const held = this.#inWork.size;
    if (this.#request.max_buffer_size > 0 || held < this.#parts.handlers) return;
    if (held < this.#credits || this.#stream === undefined) return;
    this.#credits = Math.min(2 * held + this.#parts.handlers, creditsMax);
    this.#tell({ max_buffer_size: this.#credits });
  }

  #tell(more: Partial<SubscribeRequest>): void {
    const occupied = { occupied_handlers: Math.min(this.#strays.size, this.#parts.handlers) };
    const request = { ...this.#request, ...occupied, ...more };
    this.#stream?.write(messageDefinition("SubscribeRequest").serialize(request));
  }

  /** A private subscription would end with its connection, so it does not follow its topic. */
  #currentOwner(): Client | undefined {
    return this.#isPrivate ? undefined : this.#parts.calls.ownerOf(this.#request.topic);
  }

  /**
   * The old stream stays open until the new one has replaced it. Otherwise the server could give
   * events that handlers have just begun to another consumer.
   */
  #followTopic(old: Stream): void {
    this.#fetched.clear();
    const cancel = (): void => old.cancel();
    this.#connect().once("metadata", cancel).once("status", cancel);
  }

  #connect(): Stream {
    this.#owner = this.#currentOwner();
    this.#retry = undefined;
    const stream = this.#parts.calls.stream("EventService", "Subscribe", this.#owner);
    this.#stream = stream;
    this.#credits = 0;
    this.#isByPriority = false;
    stream.on("metadata", (metadata: Metadata) => {
      this.#isByPriority = metadata.get(byPriorityMetadata).length > 0;
      const [warning] = metadata.get(warningMetadata);
      if (warning !== undefined && !this.#wasOpen) this.#parts.warn(warning.toString());
      this.#wasOpen = true;
      this.#lostAt = undefined;
      this.#parts.connection?.connected();
      this.#retries = 0;
      // Events that were given up meanwhile may belong to another consumer: their handlers are
      // notified.
      for (const event of this.#inWork.values()) event.keep();
    });
    stream.on("data", (message: Buffer) => {
      if (this.#stream !== stream || this.#end !== undefined) return;
      this.#received(message);
      if (this.#checking === 0 && this.#currentOwner() !== this.#owner) this.#followTopic(stream);
    });
    stream.on("error", (failure: ServiceError) => this.#lost(stream, errorOfStatus(failure)));
    stream.on("end", () => {
      this.#lost(stream, new CronosError("UNAVAILABLE", "Subscribe: the server ended the stream"));
    });
    this.#tell({
      // Once moved, the group must not be moved again by a reconnection.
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
      if ("revoked" in delivery) this.#revoked(deliveryId, delivery.revoked);
      else this.#resumeId = delivery.resumeId;
      return;
    }
    const { acks, clock } = this.#parts;
    const onAnswered = (): void => {
      this.#inWork.delete(deliveryId);
      this.#unsettled.add(deliveryId);
      if (this.#strays.delete(deliveryId)) this.#tell({});
    };
    const onLost = (): void => this.#revoked(deliveryId, lostReason(event));
    const onSettled = (): boolean => this.#unsettled.delete(deliveryId);
    const listener = { onAnswered, onSettled, onLost };
    const receivedAt = this.#deafSince ?? clock.monotonic();
    const parts = { acks, clock, ...listener, isReturning: this.#isReturning, receivedAt };
    const event = new RemoteEvent(delivery, { ...parts, group: this.#group });
    this.#fetched.push(event, this.#isByPriority ? event.priority : 0);
    this.#wakeSoon();
  }

  #revoked(deliveryId: string, reason: string): void {
    const takenAway = new CronosError("CLOSED", `Delivery was revoked: ${reason}`);
    this.#inWork.get(deliveryId)?.takeAway(takenAway);
    if (this.#inWork.delete(deliveryId)) {
      this.#strays.add(deliveryId);
      this.#tell({});
    }
    for (const event of this.#fetched) {
      if (event.deliveryId !== deliveryId) continue;
      event.takeAway(takenAway);
      // The server may think that a handler has it, and keep its slot until it is answered.
      if (reason === cancelledReason) event.nack().catch(() => {});
    }
  }

  #lost(stream: Stream, error: CronosError): void {
    if (this.#stream !== stream || this.#end !== undefined) return;
    this.#stream = undefined;
    this.#fetched.clear();
    if (!this.#isReturning || !isWorthRetrying(error) || this.#isLostForGood()) {
      this.#finish({ error });
      return;
    }
    if (this.#isPrivate) {
      this.#group.hasEnded = true;
      this.#group = { hasEnded: false };
    }
    this.#parts.connection?.failed(error);
    const delayMs = backoffMs(backoff, this.#retries++);
    this.#retry = this.#parts.clock.after(delayMs, () => this.#connect());
  }

  get #retryMs(): number {
    return this.#parts.calls.retryMs;
  }

  /** Whether another connection can continue it. */
  get #isReturning(): boolean {
    if (!this.#isPrivate) return true;
    return this.#retryMs > 0 && (this.#resumeId !== "" || !this.#wasOpen);
  }

  /** A group has its position in the database, and waits for as long as it takes. */
  #isLostForGood(): boolean {
    const now = this.#parts.clock.monotonic();
    this.#lostAt ??= now;
    return this.#isPrivate && now - this.#lostAt > this.#retryMs;
  }

  #finish(end: { readonly error?: CronosError }): void {
    if (this.#end !== undefined) return;
    this.#end = end;
    this.#retry?.cancel();
    this.#alive.cancel();
    this.#fetched.clear();
    this.#stream?.cancel();
    for (const resolve of this.#waiting.splice(0)) resolve();
    this.#parts.ended(this);
  }
}

/** The server has refused to extend the lease, and keeps no record of why the delivery ended. */
function lostReason({ isLastAttempt }: RemoteEvent): string {
  const next = isLastAttempt ? "is a dead letter" : "will run again";
  return (
    `Its lease ran out before it could be extended, so it ${next} unless this handler still ` +
    "acknowledges it; or it was cancelled, replaced or moved meanwhile"
  );
}

function newMemberName(): string {
  return Buffer.from(new RealRandom().bytes(memberNameBytes)).toString("hex");
}

/** The server is unreachable or busy, so a retry may help. */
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
