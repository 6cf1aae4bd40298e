/**
 * Starts the workers and subscriptions that run in the database's own process, and stops them when
 * the database closes.
 */
import { CronosError } from "../../base/errors.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import { CleanupQueue } from "../../ports/cleanup-queue.ts";
import type { Clock } from "../../ports/clock.ts";
import { nextUpkeepSlice } from "../../ports/scheduler.ts";
import type { CallGate } from "../common/call-gate.ts";
import type { EventWorker, SubscribeOptions, WorkHandler, WorkOptions } from "./events-api.ts";
import type { WithTopicRef } from "../../models/events/messages/topic-ref.ts";
import { HandlerStartQueue } from "./handler-start-queue.ts";
import { toSubscribeRequest } from "./subscribe-request.ts";
import type { ReplacementCheck } from "./replaced-namespace.ts";
import { LocalSubscription } from "./subscription.ts";
import { Worker } from "./worker.ts";
import type { WorkerDependencies } from "./worker.ts";
import type { Shard } from "../../shard/shard.ts";

/** The default credits of an in-process subscription, which prefetches only as much as it needs. */
const CREDITS_DEFAULT = 1000;
/** The number of idle runners that end in one slice. Their work follows in promises, so it is counted. */
export const WAKE_UPS_PER_SLICE = 1024;
export const WORKERS_CLOSED_PER_SLICE = 128;

interface ConsumerManagerDependencies {
  readonly model: EventsModel;
  readonly clock: Clock;
  readonly shard: Pick<Shard, "isCurrent" | "pauses">;
  readonly warn: (message: string) => void;
}

export class InProcessConsumerManager {
  readonly #parts: ConsumerManagerDependencies;
  readonly #startQueue: HandlerStartQueue;
  readonly #endings: CleanupQueue;
  readonly #subscriptions = new Set<LocalSubscription>();
  readonly #workers = new Set<Worker>();
  /** While closing, running handlers may still use the database, but no new handlers start. */
  #closing: Promise<unknown> | undefined;

  constructor(parts: ConsumerManagerDependencies) {
    this.#parts = parts;
    this.#startQueue = new HandlerStartQueue(parts.clock);
    this.#endings = new CleanupQueue(parts.clock, {
      operation: "closing workers",
      costMax: WAKE_UPS_PER_SLICE,
    });
  }

  /** Starts a worker, which opens its subscriptions with `subscribe`. */
  work(
    options: WorkOptions,
    handler: WorkHandler,
    subscribe: WorkerDependencies["subscribe"],
  ): EventWorker {
    if (this.#closing !== undefined) throw new CronosError("CLOSED", "Database is closed");
    const { clock, shard } = this.#parts;
    const worker = new Worker(options, handler, {
      clock,
      timeLimit: (ms, expire) => shard.pauses.timeLimit(clock.after.bind(clock), ms, expire),
      warn: this.#parts.warn,
      subscribe,
      onClosed: (closed) => this.#workers.delete(closed),
    });
    this.#workers.add(worker);
    return worker;
  }

  subscribe(
    options: WithTopicRef<SubscribeOptions>,
    gate?: CallGate,
    checkNamespace?: ReplacementCheck,
  ): LocalSubscription {
    const credits = options.credits ?? CREDITS_DEFAULT;
    const request = toSubscribeRequest({ ...options, credits, batchSize: 1 });
    const subscription: LocalSubscription = new LocalSubscription(this.#parts.model, {
      clock: this.#parts.clock,
      shard: this.#parts.shard,
      turns: this.#startQueue,
      endings: this.#endings,
      request,
      gate,
      checkNamespace,
      onClosed: () => this.#subscriptions.delete(subscription),
    });
    this.#subscriptions.add(subscription);
    return subscription;
  }

  /**
   * Starts no further handlers, and waits up to `timeoutMs` for the running ones. Later calls wait
   * for the same end, which includes the removal of unused topics in slices.
   */
  closeWorkers(timeoutMs: number): Promise<unknown> {
    return (this.#closing ??= this.#closeInSlices(timeoutMs));
  }

  async #closeInSlices(timeoutMs: number): Promise<void> {
    const { clock } = this.#parts;
    const began = clock.monotonic();
    const workers = [...this.#workers];
    for (const worker of workers) worker.stopTaking();
    const slices: Promise<unknown>[] = [];
    for (let at = 0; at < workers.length; at += WORKERS_CLOSED_PER_SLICE) {
      if (at > 0) await nextUpkeepSlice(clock, "closing workers");
      const usedMs = at === 0 ? 0 : Math.floor(clock.monotonic() - began);
      const options = { timeoutMs: Math.max(0, timeoutMs - usedMs) };
      const some = workers.slice(at, at + WORKERS_CLOSED_PER_SLICE);
      const closed = Promise.all(some.map((worker) => worker.close(options)));
      // A failure is thrown below, and must not count as unhandled until then.
      closed.catch(() => {});
      slices.push(closed);
    }
    await Promise.all(slices);
  }

  /** Works like closeWorkers(), but returns a promise only if handlers are still running. */
  stopWorkers(timeoutMs: number): Promise<unknown> | undefined {
    const workers = [...this.#workers];
    const closed = this.closeWorkers(timeoutMs);
    return workers.some(({ running }) => running > 0) ? closed : undefined;
  }

  /** Ends all subscriptions without an error. */
  finishSubscriptions(): void {
    for (const subscription of this.#subscriptions) subscription.finish();
    this.#endings.close();
  }
}
