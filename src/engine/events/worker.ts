/**
 * Implements work(). A worker has `concurrency` runner loops. Each takes an event, holds it while
 * the handler runs, and then acknowledges or rejects it.
 *
 *   working ──close()──▶ closing ──(the last handler is done)──▶ closed
 *      └──(the subscription ended)──▶ resubscribing, unless the error is permanent
 */
import { CronosError, isCronosError, toCronosError } from "../../base/errors.ts";
import { getOrCreate } from "../../base/maps.ts";
import { isPermanentError } from "../../base/permanent-error.ts";
import {
  formatTruncatedStack,
  formatErrorSummary,
  formatErrorTrace,
} from "../../base/thrown-text.ts";
import { WORKER_GROUP_NAME_DEFAULT } from "../../models/events/results/event-results.ts";
import { checkTextSize, RESULT_BYTES_MAX } from "../../models/events/results/result-row.ts";
import { CleanupQueue } from "../../ports/cleanup-queue.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import { isTracing, detachFromTrace } from "../../ports/tracing.ts";
import { inOwnSequence } from "../common/call-sequence.ts";
import { HandlerLane } from "../common/handler-lane.ts";
import { checkShape, objectWithFields, numberShape, optional } from "../common/shape.ts";
import { checkDelay } from "./check-delay.ts";
import type { PullSubscription, InProgressDelivery } from "./pull-subscription.ts";
import { isNamespaceReplacement } from "./replaced-namespace.ts";
import { runInHandlerSpan } from "./event-spans.ts";
import type {
  EventWorker,
  SubscribeOptions,
  WorkFailure,
  WorkHandler,
  WorkOptions,
} from "./events-api.ts";

const CONCURRENCY_MAX = 10_000;
/** The delay before resubscribing after the subscription has ended. */
const RESUBSCRIBE_MS = 1000;
const WARN_INTERVAL_MS = 1000;

const expiryQueues = new WeakMap<Clock, CleanupQueue>();

/** The handlers of all workers can time out together, when a service that they call hangs. */
function expiriesOf(clock: Clock): CleanupQueue {
  const options = { operation: "timeouts of handlers", costMax: 64 };
  return getOrCreate(expiryQueues, clock, () => new CleanupQueue(clock, options));
}

type CloseOptions = NonNullable<Parameters<EventWorker["close"]>[0]>;
const closeOptionsShape = objectWithFields<CloseOptions>({ timeoutMs: optional(numberShape) });

export interface HandlerWithSetup extends WorkHandler {
  /** Stores the worker's settings again, after they were deleted with its topic or group. */
  restoreSettings?(): Promise<void>;
}

export interface WorkerDependencies {
  readonly clock: Clock;
  /** Starts the timer of `timeoutMs`. Defaults to the clock's after(). */
  readonly timeLimit?: Clock["after"];
  readonly subscribe: (options: SubscribeOptions) => PullSubscription;
  readonly warn: (message: string) => void;
  readonly onClosed: (worker: Worker) => void;
}

export class Worker implements EventWorker {
  readonly done: Promise<void>;
  readonly #options: WorkOptions;
  readonly #handler: HandlerWithSetup;
  readonly #deps: WorkerDependencies;
  readonly #concurrency: number;
  readonly #running = new Set<InProgressDelivery>();
  /** The number of acknowledgements and rejections that are not stored yet. */
  #unsettled = 0;
  #onAllSettled: (() => void) | undefined;
  #source: PullSubscription;
  #renewal: Promise<void> | undefined;
  #isClosing = false;
  #wakeUp: () => void = () => {};
  /** Makes close() stop waiting for handlers that ignore their abort signals. */
  #giveUp: () => void = () => {};
  /**
   * Dead-letter warnings are throttled separately, so that warnings about retries cannot hide them.
   */
  readonly #warnings = { failure: noWarnings(), deadLetter: noWarnings() };

  constructor(options: WorkOptions, handler: WorkHandler, deps: WorkerDependencies) {
    this.#options = options;
    this.#handler = handler;
    this.#deps = deps;
    this.#concurrency = checkOptions(options, handler);
    // The worker outlives the caller's trace span, so it must not inherit it.
    this.#source = detachFromTrace(() => this.#subscribe())();
    this.done = detachFromTrace(() => this.#work())();
  }

  get running(): number {
    return this.#running.size;
  }

  /** Starts no further handler. close() must follow. */
  stopTaking(): void {
    this.#isClosing = true;
    this.#source.stopTaking?.();
  }

  async close(options: CloseOptions = {}): Promise<void> {
    checkShape(closeOptionsShape, options, "close() options");
    const { timeoutMs } = options;
    if (timeoutMs !== undefined) checkDelay("Close timeoutMs", timeoutMs);
    this.#isClosing = true;
    this.#wakeUp();
    let closeTimer: Timer | undefined;
    if (timeoutMs !== undefined) {
      closeTimer = this.#deps.clock.after(timeoutMs, () => this.#giveBackAll());
    }
    await this.#source.close();
    await this.done.catch(() => undefined);
    closeTimer?.cancel();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #work(): Promise<void> {
    // Keep the process alive even while resubscribing, or while a handler outlasts the
    // subscription.
    const alive = this.#deps.clock.keepAlive();
    const givenUp = new Promise<void>((resolve) => {
      this.#giveUp = resolve;
    });
    try {
      const runs = Promise.all(Array.from({ length: this.#concurrency }, () => this.#run()));
      await Promise.race([runs, givenUp]);
      if (this.#unsettled > 0) await new Promise<void>((resolve) => (this.#onAllSettled = resolve));
    } finally {
      await this.#source.close();
      alive.cancel();
      this.#deps.onClosed(this);
    }
  }

  /** Runs one runner loop, which processes events until the worker is closed. */
  async #run(): Promise<void> {
    while (!this.#isClosing) {
      const source = this.#source;
      let event: InProgressDelivery | undefined;
      try {
        event = await source.take();
      } catch (error) {
        if (!isWorthRetrying(error)) throw error;
        await (this.#renewal ??= this.#resubscribe(source, error));
        continue;
      }
      if (event !== undefined) await this.#handle(event, source);
      // Another runner has closed the ended subscription. Asking it again would spin.
      else await this.#renewal;
    }
  }

  /** Resubscribes after a delay. All runners share the new subscription. */
  async #resubscribe(ended: PullSubscription, reason: CronosError): Promise<void> {
    await Promise.all([ended.close(), this.#pause()]);
    // After a mere reconnection, an old worker would overwrite the settings of a newer one.
    if (!this.#isClosing && hasLostSettings(reason)) await this.#handler.restoreSettings?.();
    if (!this.#isClosing) this.#source = this.#subscribe();
    this.#renewal = undefined;
  }

  #subscribe(): PullSubscription {
    const { topic, group = WORKER_GROUP_NAME_DEFAULT, partition, from } = this.#options;
    return this.#deps.subscribe({
      topic,
      group,
      ...(partition === undefined ? {} : { partition }),
      ...(from === undefined ? {} : { from }),
    });
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#deps.clock.after(RESUBSCRIBE_MS, resolve);
      this.#wakeUp = () => {
        timer.cancel();
        resolve();
      };
    });
  }

  /** Handles `first` and then any buffered events, without running other code in between. */
  async #handle(first: InProgressDelivery, source: PullSubscription): Promise<void> {
    for (let event: InProgressDelivery | undefined = first; event !== undefined;) {
      const current: InProgressDelivery = event;
      event = undefined;
      const release = current.hold();
      this.#running.add(current);
      const lane = new HandlerLane();
      try {
        const result = await (isTracing()
          ? this.#callInSpan(current, lane)
          : this.#callHandler(current, lane));
        const written = lane.writesEnded();
        if (written !== undefined) await written;
        if (this.#options.storeResults === true && typeof result === "string") {
          checkTextSize("Result", result, RESULT_BYTES_MAX);
          // Acknowledge with the result before calling takeAfter(), which would record an
          // unacknowledged event as done without a result.
          this.#settle(current, () => current.ack({ result }));
        }
        if (!this.#isClosing) event = source.takeAfter(current);
        this.#settle(current, () => current.ack());
      } catch (error) {
        const written = lane.writesEnded();
        if (written !== undefined) await written;
        this.#fail(current, error);
      } finally {
        this.#running.delete(current);
        release();
      }
    }
  }

  /** Rejects the event whose handler has thrown, and reports the failure. */
  #fail(event: InProgressDelivery, error: unknown): void {
    // An event that was cancelled, rescheduled or released by close() is not a handler failure.
    const isRevoked = isCronosError(event.signal.reason, "CLOSED");
    const final = isPermanentError(error);
    const nack = () =>
      event.nack(formatErrorSummary(error), { stack: formatTruncatedStack(error), final });
    const isLogged = !isRevoked && this.#options.onFailure === undefined;
    if (isLogged && (final || event.isLastAttempt) && !event.isAnswered) {
      this.#settle(event, () => this.#logDeadLetter({ event, error }, nack()));
      return;
    }
    this.#settle(event, nack);
    if (!isRevoked) this.#report({ event, error });
  }

  /** Logs the dead letter once its rejection is durable, since it is not dead before that. */
  async #logDeadLetter(failure: WorkFailure, stored: Promise<void>): Promise<void> {
    try {
      await stored;
    } catch (error) {
      this.#report(failure);
      throw error;
    }
    const { topic, id, attempt } = failure.event;
    const what = `Event ${topic}/${id} became a dead letter after attempt ${attempt}`;
    this.#warn(`${what}: ${formatErrorTrace(failure.error)}`, this.#warnings.deadLetter);
  }

  #callInSpan(event: InProgressDelivery, lane: HandlerLane): Promise<unknown> {
    const { group = WORKER_GROUP_NAME_DEFAULT } = this.#options;
    return runInHandlerSpan(event, group, () => this.#callHandler(event, lane));
  }

  /**
   * Calls the handler and returns its result. The call fails if the handler throws or times out.
   */
  #callHandler(event: InProgressDelivery, lane: HandlerLane): unknown {
    const { timeoutMs } = this.#options;
    // The event doubles as the context, so its signal is created only if the handler reads it.
    const call = () => inOwnSequence(() => this.#handler(event, event));
    const work = this.#deps.clock.handle(() => lane.run(call));
    return timeoutMs === undefined ? work : this.#withTimeout(timeoutMs, event, work);
  }

  async #withTimeout(
    timeoutMs: number,
    event: InProgressDelivery,
    work: unknown,
  ): Promise<unknown> {
    const { clock, timeLimit = clock.after.bind(clock) } = this.#deps;
    let timer: Timer | undefined;
    let hasEnded = false;
    const expired = new Promise<never>((_, reject) => {
      const expire = (): void => {
        if (hasEnded) return;
        const error = new CronosError("TIMEOUT", `Handler took longer than ${timeoutMs} ms`);
        // Reject before aborting, so that a handler that returns on abort does not count as a
        // success.
        reject(error);
        event.abort(error);
      };
      timer = timeLimit(timeoutMs, () => expiriesOf(clock).add(expire));
    });
    try {
      return await Promise.race([work, expired]);
    } finally {
      hasEnded = true;
      timer?.cancel();
    }
  }

  /**
   * Sends `answer` (an acknowledgement or rejection) in the background, unless the event's handler
   * has already answered.
   */
  #settle(event: InProgressDelivery, answer: () => Promise<void>): void {
    if (event.isAnswered) return;
    answer().then(this.#settled, (error: unknown) => {
      this.#settled();
      // These errors are harmless: the event will be redelivered or belongs to another consumer.
      if (isCronosError(error, "NOT_FOUND") || isCronosError(error, "CLOSED")) return;
      this.#warn(`Event ${event.topic}/${event.id}: ${toCronosError(error).message}`);
    });
    this.#unsettled++;
  }

  readonly #settled = (): void => {
    if (--this.#unsettled === 0) this.#onAllSettled?.();
  };

  #report(failure: WorkFailure): void {
    const { onFailure } = this.#options;
    const { topic, id, attempt } = failure.event;
    if (onFailure === undefined) {
      this.#warn(`Event ${topic}/${id}, attempt ${attempt}: ${formatErrorTrace(failure.error)}`);
      return;
    }
    // onFailure may be async, and an unhandled rejection would end the process.
    new Promise((resolve) => resolve(onFailure(failure))).catch((error: unknown) => {
      this.#warn(`onFailure of the worker on ${topic}: ${formatErrorTrace(error)}`);
    });
  }

  /** Logs at most one warning per second, because a failure may repeat thousands of times. */
  #warn(message: string, kind = this.#warnings.failure): void {
    const now = this.#deps.clock.monotonic();
    if (now - kind.warnedAt < WARN_INTERVAL_MS) {
      kind.unsaid++;
      return;
    }
    const more = kind.unsaid === 0 ? "" : ` (and ${kind.unsaid} warnings before)`;
    kind.warnedAt = now;
    kind.unsaid = 0;
    this.#deps.warn(message + more);
  }

  /**
   * Aborts the running handlers when close() times out. Their events are delivered again as the
   * same attempt.
   */
  #giveBackAll(): void {
    for (const event of this.#running) {
      this.#settle(event, () => event.postpone(0));
      event.abort(new CronosError("CLOSED", "Worker is closing"));
    }
    this.#giveUp();
  }
}

/**
 * Returns the initial throttle state: the time of the last warning and the count suppressed since.
 */
function noWarnings(): { warnedAt: number; unsaid: number } {
  return { warnedAt: Number.NEGATIVE_INFINITY, unsaid: 0 };
}

function checkOptions({ concurrency = 1, timeoutMs }: WorkOptions, handler: WorkHandler): number {
  if (typeof handler !== "function") {
    const text = `Work handler must be a function: got ${typeof handler}`;
    throw new CronosError("INVALID_ARGUMENT", text);
  }
  if (timeoutMs !== undefined) checkDelay("Work timeoutMs", timeoutMs);
  if (Number.isInteger(concurrency) && concurrency >= 1 && concurrency <= CONCURRENCY_MAX) {
    return concurrency;
  }
  throw new CronosError(
    "INVALID_ARGUMENT",
    `Work concurrency must be an integer from 1 to ${CONCURRENCY_MAX}: got ${String(concurrency)}`,
  );
}

/**
 * Returns true if the subscription ended for a transient reason, such as a restart, a deleted
 * topic or a failed write to the log.
 */
function isWorthRetrying(error: unknown): error is CronosError {
  if (!isCronosError(error)) return false;
  return error.kind === "retry" || error.kind === "closed" || error.code === "IO";
}

/** Every end of a subscription has the same code, so only the text names the cause. */
function hasLostSettings({ message }: CronosError): boolean {
  return message.includes(" was deleted") || isNamespaceReplacement(message);
}
