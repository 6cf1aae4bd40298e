/**
 * Represents an event that a server has delivered to this client.
 *
 * An acknowledgement is sent immediately, and resent if the connection breaks before the server
 * responds. This works because a delivery id is valid on any connection and after a restart.
 */
import { isCronosError } from "../base/errors.ts";
import { checkDelay } from "../engine/events/check-delay.ts";
import type { InProgressDelivery } from "../engine/events/pull-subscription.ts";
import type { NackOptions } from "../engine/events/events-api.ts";
import { ackOutcome, nackOutcome } from "../engine/events/nack-options.ts";
import type { AckOptions } from "../engine/events/results-api.ts";
import { STACK_TRACE_BYTES_MAX } from "../models/events/groups/retry.ts";
import { backoffMs } from "../ports/backoff.ts";
import type { Clock, Timer } from "../ports/clock.ts";
import { sleep } from "../ports/sleep.ts";
import type { SingleEventDelivery } from "./decode-delivery.ts";
import type { AckMessage, AckStream } from "./remote-acks.ts";
import { isNotLeaderError } from "./retries.ts";

/** After this time in the client's buffer, an event may have been delivered to another consumer. */
const FRESH_MS = 500;

/** The backoff and the total time for resending an acknowledgement that got no response. */
const RESEND_BACKOFF = { firstMs: 200, maxMs: 1_000 };
const RESEND_FOR_MS = 60_000;

interface RemoteDeliveryDependencies {
  readonly acks: Pick<AckStream, "send">;
  readonly clock: Clock;
  readonly onAnswered: () => void;
  /** Called when the server has the acknowledgement, or sending it has failed permanently. */
  readonly onSettled: () => void;
  /** Called when the server refuses to extend the lease, because the delivery has ended. */
  readonly onLost: () => void;
  /** While the subscription is disconnected, returns a promise for its return or its end. */
  readonly resubscribed?: () => Promise<void> | undefined;
  /** Whether the subscription resumes after a lost connection. */
  readonly isReturning: boolean;
  /**
   * The state of the event's consumer group. A subscription that names no group gets a private
   * group, which ends when the connection is lost.
   */
  readonly group: { readonly hasEnded: boolean };
  /** The earliest time at which the event may have arrived, in monotonic milliseconds. */
  readonly receivedAt: number;
}

export class RemoteEventDelivery implements InProgressDelivery {
  readonly topic: string;
  readonly id: string;
  readonly at: number;
  readonly payload: Uint8Array;
  readonly meta: Readonly<Record<string, string>>;
  readonly priority: number;
  readonly createdAt: number;
  readonly partition: number;
  readonly offset: number;
  readonly deliveryId: string;
  readonly attempt: number;
  readonly ackTimeoutMs: number;
  readonly #deps: RemoteDeliveryDependencies;
  readonly #receivedAt: number;
  readonly #isLastAttempt: boolean;
  readonly #batchNumber: number | undefined;
  #isAnswered = false;
  /**
   * The position after this event, from which a subscription without a group can resume. Empty if
   * the subscription has a group.
   */
  readonly resumeId: string;
  /**
   * Whether the server has revoked the delivery. The handler's result is still sent, because the
   * work may be done.
   */
  isRevoked = false;
  /** Set if the server has recalled the delivery after a handler took it, until it is returned. */
  recallReason: string | undefined;
  #controller: AbortController | undefined;
  #aborted: Error | undefined;

  constructor(delivery: SingleEventDelivery, deps: RemoteDeliveryDependencies) {
    const { event } = delivery;
    this.topic = event.topic;
    this.id = event.id;
    this.at = event.at;
    this.payload = event.payload;
    this.meta = event.meta;
    this.priority = event.priority ?? 0;
    this.createdAt = event.createdAt;
    this.partition = event.partition;
    this.offset = event.offset;
    this.deliveryId = delivery.deliveryId;
    this.attempt = delivery.attempt;
    this.ackTimeoutMs = delivery.ackTimeoutMs;
    this.resumeId = delivery.resumeId;
    this.#isLastAttempt = delivery.isLastAttempt === true;
    this.#batchNumber = event.batchNumber;
    this.#deps = deps;
    this.#receivedAt = deps.receivedAt;
  }

  get batchNumber(): number | undefined {
    return this.#batchNumber;
  }

  get isAnswered(): boolean {
    return this.#isAnswered;
  }

  get isLastAttempt(): boolean {
    return this.#isLastAttempt;
  }

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      if (this.#aborted !== undefined) this.#controller.abort(this.#aborted);
    }
    return this.#controller.signal;
  }

  abort(reason: Error): void {
    this.#aborted ??= reason;
    this.#controller?.abort(reason);
  }

  revoke(reason: Error): void {
    this.isRevoked = true;
    this.abort(reason);
  }

  /**
   * False if the event was buffered for long. It may then have gone to another consumer while the
   * revocation is still unread.
   */
  get isFresh(): boolean {
    const waitedMs = this.#deps.clock.monotonic() - this.#receivedAt;
    return waitedMs < Math.min(FRESH_MS, this.ackTimeoutMs / 4);
  }

  /** Asks the server whether this consumer still holds the lease. */
  async holdsLease(): Promise<boolean> {
    try {
      await this.extend();
      return !this.isRevoked;
    } catch {
      // Dropping the event is safe even if the server is unreachable: on reconnecting, the server
      // requeues all events that the client does not report as held.
      return false;
    }
  }

  ack(options?: AckOptions): Promise<void> {
    // Workers call this for every event, so it avoids the promises of an async function.
    let result: string | undefined;
    try {
      ({ result } = ackOutcome(options));
    } catch (error) {
      return Promise.reject(error);
    }
    return this.#answer(result === undefined ? { isAck: true } : { isAck: true, result });
  }

  async nack(error = "", options: NackOptions = {}): Promise<void> {
    const { delayMs, isFinal } = nackOutcome(error, options);
    // The abort of a recalled event is not a failure of its handler, so it must not use an attempt.
    const isAbortedByRecall = this.isRevoked && this.recallReason !== undefined;
    if (isAbortedByRecall && isFinal !== true) return this.postpone(0);
    // Truncate the stack to the size that the server stores, so that it cannot make the request too
    // large.
    const stack = options.stack?.slice(0, STACK_TRACE_BYTES_MAX);
    const delay = delayMs === undefined ? {} : { delayMs };
    const final = isFinal === true ? { isFinal } : {};
    await this.#answer({ isAck: false, error, ...(stack ? { stack } : {}), ...delay, ...final });
  }

  async postpone(delayMs: number): Promise<void> {
    checkDelay("Postpone delayMs", delayMs);
    await this.#answer({ isAck: false, error: "", delayMs, isPostponed: true });
  }

  async postponeKey(delayMs: number): Promise<void> {
    checkDelay("Postpone delayMs", delayMs);
    const postponed = { isAck: false, error: "", delayMs, isPostponed: true } as const;
    try {
      await this.#answer({ ...postponed, postponesKey: true });
    } catch (error) {
      // The server rejects this call if the group has no perKey limit. Let the handler still ack or
      // nack the event.
      if (isCronosError(error, "INVALID_ARGUMENT")) this.#isAnswered = false;
      throw error;
    }
  }

  async extend(ms?: number): Promise<void> {
    if (ms !== undefined) checkDelay("Extend ms", ms);
    if (this.#hasGroupEnded) return;
    const resubscribed = this.#deps.resubscribed?.();
    try {
      await this.#deps.acks.send(this.deliveryId, { extendMs: ms ?? 0 });
    } catch (error) {
      // A restarted server may learn only from the subscription that a handler has the event.
      if (resubscribed === undefined || !isCronosError(error, "NOT_FOUND")) throw error;
      await resubscribed;
      await this.extend(ms);
    }
  }

  /** Extends the lease periodically, until the returned function is called. */
  hold(): () => void {
    let timer: Timer;
    const beat = (): void => {
      timer = this.#deps.clock.after(this.ackTimeoutMs / 3, () => {
        this.reportInProgress();
        beat();
      });
    };
    beat();
    return () => timer.cancel();
  }

  /**
   * Whether the event came from a subscription without a named group whose connection has ended.
   * The server then expects no acknowledgement.
   */
  get #hasGroupEnded(): boolean {
    return this.#deps.group.hasEnded;
  }

  /**
   * Reports to the server that a handler is working on the event, by extending the lease. The explicit
   * duration makes the server return the event if it has just recalled it.
   */
  reportInProgress(): void {
    const isRecalled = this.recallReason !== undefined;
    this.extend(this.ackTimeoutMs).then(
      () => {
        if (isRecalled) this.recallReason = undefined;
      },
      (error: unknown) => {
        // Unless the server confirms the return, another consumer may get a recalled event.
        if (isRecalled || isCronosError(error, "NOT_FOUND")) this.#deps.onLost();
      },
    );
  }

  /** Records that a transaction has acked or nacked the delivery. */
  markSettled(): void {
    this.#isAnswered = true;
    this.#deps.onAnswered();
    this.#deps.onSettled();
  }

  async #answer(message: AckMessage): Promise<void> {
    this.#isAnswered = true;
    this.#deps.onAnswered();
    const { acks, clock, isReturning } = this.#deps;
    const start = clock.monotonic();
    try {
      for (let retries = 0; !this.#hasGroupEnded; retries++) {
        try {
          await acks.send(this.deliveryId, message);
          return;
        } catch (error) {
          if (this.#hasGroupEnded) return;
          // On a retry, "already acknowledged" counts as success: only the earlier response was lost.
          if (retries > 0 && isCronosError(error) && error.details["isSettled"] === true) return;
          const isLate = clock.monotonic() - start > RESEND_FOR_MS;
          const isTransient = isCronosError(error) && isNotLeaderError(error);
          if (isLate || !isReturning || !isTransient) throw error;
        }
        await sleep(clock, backoffMs(RESEND_BACKOFF, retries));
      }
    } finally {
      this.#deps.onSettled();
    }
  }
}
