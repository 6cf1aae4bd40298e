/**
 * Creates a worker whose handlers start only after a setup step, such as storing a retry policy.
 */
import type { EventDelivery, EventWorker, WorkOptions } from "../engine/events/events-api.ts";
import type { JobStore } from "./job-store.ts";
import { retryUntilAvailable } from "./until-available.ts";
import { CronosError, isCronosError } from "../base/errors.ts";
import type { HandlerWithSetup } from "../engine/events/worker.ts";

export interface WorkerWithSetupOptions {
  readonly options: WorkOptions;
  /**
   * Runs the setup step, at the start and after the topic was deleted. It must be idempotent. A
   * permanent error ends the worker.
   */
  prepare(): Promise<unknown>;
  /** Subscribes only after the setup, because that sets limits which must apply to every event. */
  readonly subscribesLate?: boolean;
  handle(event: EventDelivery): unknown;
  /** Called when the worker or the database begins to close. */
  onClosing?(): void;
}

export function startWorkerWithSetup(store: JobStore, plan: WorkerWithSetupOptions): EventWorker {
  const closing = new AbortController();
  let isPrepared = false;
  const prepare = () => Promise.all([plan.prepare(), store.home.load?.()]).catch(asTemporary);
  const prepared = retryUntilAvailable(store, prepare, closing).then(() => (isPrepared = true));
  // Avoid an unhandled rejection if work() throws before the handler below is attached.
  prepared.catch(() => {});
  const handler: HandlerWithSetup = (event) => {
    if (isPrepared) return plan.handle(event);
    return prepared.then(
      () => plan.handle(event),
      () => event.postpone(0),
    );
  };
  handler.restoreSettings = async () => {
    await retryUntilAvailable(store, prepare, closing).catch((error: unknown) => {
      if (!closing.signal.aborted) throw error;
    });
  };
  const work = () => store.data().events.work(plan.options, handler);
  let worker = plan.subscribesLate === true ? undefined : work();
  const onClosing = (): void => {
    closing.abort();
    plan.onClosing?.();
  };
  const close: EventWorker["close"] = (options) => {
    onClosing();
    return worker?.close(options) ?? Promise.resolve();
  };
  store.onClosing.add(onClosing);
  const started = prepared.catch(async (error: unknown) => {
    if (closing.signal.aborted) return;
    await close();
    throw error;
  });
  const workLate = () => (closing.signal.aborted ? undefined : (worker = work()).done);
  const ended = (worker?.done ?? started.then(workLate)).finally(() =>
    store.onClosing.delete(onClosing),
  );
  return {
    get running() {
      return worker?.running ?? 0;
    },
    done: Promise.all([started, ended]).then(() => {}),
    close,
    [Symbol.asyncDispose]: () => close(),
  };
}

/** The log recovers from a failed append, so that must not end the worker. */
function asTemporary(error: unknown): never {
  throw isCronosError(error, "IO") ? new CronosError("UNAVAILABLE", error.message) : error;
}
