/**
 * Creates a worker whose handlers start only after a setup step, such as storing a retry policy.
 */
import type { EventDelivery, EventWorker, WorkOptions } from "../engine/events/events-api.ts";
import type { JobStore } from "./job-store.ts";
import { retryUntilAvailable } from "./until-available.ts";

export interface WorkerWithSetupOptions {
  readonly options: WorkOptions;
  /** Runs the setup step, which must be idempotent. A permanent error ends the worker. */
  prepare(): Promise<unknown>;
  handle(event: EventDelivery): unknown;
  /** Called when the worker or the database begins to close. */
  onClosing?(): void;
}

export function startWorkerWithSetup(store: JobStore, plan: WorkerWithSetupOptions): EventWorker {
  const closing = new AbortController();
  let isPrepared = false;
  const prepared = retryUntilAvailable(plan.prepare, closing.signal).then(
    () => (isPrepared = true),
  );
  // Avoid an unhandled rejection if work() throws before the handler below is attached.
  prepared.catch(() => {});
  const worker = store.data().events.work(plan.options, (event) => {
    if (isPrepared) return plan.handle(event);
    return prepared.then(
      () => plan.handle(event),
      () => event.postpone(0),
    );
  });
  const onClosing = (): void => {
    closing.abort();
    plan.onClosing?.();
  };
  const close: EventWorker["close"] = (options) => {
    onClosing();
    return worker.close(options);
  };
  store.onClosing.add(onClosing);
  const started = prepared.catch(async (error: unknown) => {
    if (closing.signal.aborted) return;
    await close();
    throw error;
  });
  const ended = worker.done.finally(() => store.onClosing.delete(onClosing));
  return {
    get running() {
      return worker.running;
    },
    done: Promise.all([started, ended]).then(() => {}),
    close,
    [Symbol.asyncDispose]: () => close(),
  };
}
