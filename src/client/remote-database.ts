/** The database object of connect() and of a shared open(). */
import type { AsyncTransactionForms } from "../engine/library/async-transaction.ts";
import { createAsyncTransactionForms } from "../engine/library/async-transaction.ts";
import { parseCloseTimeoutMs } from "../engine/library/close-options.ts";
import { withDatabaseArgumentChecks } from "../engine/library/checked-database.ts";
import type { CloseOptions, NamespaceWithoutJobs } from "../engine/library/database-api.ts";
import type { BucketApi } from "../engine/documents/library/bucket-api.ts";
import { createBucketApi } from "../engine/documents/library/bucket.ts";
import { SystemDatabaseClock } from "../engine/library/database-clock.ts";
import type { EventsApi, SubscribeOptions } from "../engine/events/events-api.ts";
import { Worker } from "../engine/events/worker.ts";
import { createSeriesApi } from "../engine/series/statements/series-api.ts";
import { withJobAndWorkflowApis } from "../jobs/with-jobs.ts";
import type { Clock } from "../ports/clock.ts";
import { awaitWithTimeout } from "../ports/sleep.ts";
import { AckStreamPool } from "./remote-acks.ts";
import { ConnectionLossReporter } from "./connection-warnings.ts";
import type { RpcClient } from "./rpc-client.ts";
import {
  USER_DEFAULT_NAMESPACE,
  createRemoteKeysAndZMapApis,
  createRemoteNamespacesApi,
  createRemoteKeyWaitProvider,
} from "./remote-data.ts";
import { RemoteDocumentSource } from "./remote-documents.ts";
import type { OpenChangeStreamSet } from "./remote-documents.ts";
import { createRemoteEventsApi } from "./remote-events.ts";
import type { RemoteConsumerOperations } from "./remote-events.ts";
import { createRemoteSeriesSource } from "./remote-series.ts";
import { RemoteSubscription } from "./remote-subscription.ts";
import { RemoteAtomicProviders } from "./remote-atomic.ts";
import { openRemoteTransactionProvider } from "./remote-transaction.ts";
import type { RemoteTransactionDependencies } from "./remote-transaction.ts";
import { TransactionStreamPool } from "./transaction-stream-pool.ts";
import { RemoteHomeNamespace } from "./remote-home.ts";
import { nextSlice } from "../ports/scheduler.ts";
import { compactRemotely } from "./remote-compaction.ts";
import type { RemoteDatabase } from "./remote-database-api.ts";

/**
 * After close() times out, the server gets this much more time to requeue the events that handlers
 * are still working on.
 */
const CLOSE_GRACE_MS = 1_000;

type Warn = (message: string) => void;

/** The subscriptions and workers of a connection. */
class Consumers {
  readonly #acks: AckStreamPool;
  readonly #calls: RpcClient;
  readonly #clock: Clock;
  readonly #warn: Warn;
  readonly #connection: ConnectionLossReporter;
  readonly #subscriptions = new Set<RemoteSubscription>();
  readonly #workers = new Set<Worker>();

  constructor(calls: RpcClient, clock: Clock, warn: Warn) {
    this.#warn = warn;
    this.#acks = new AckStreamPool(calls);
    this.#calls = calls;
    this.#connection = new ConnectionLossReporter(calls, warn);
    this.#clock = clock;
  }

  /** Returns subscribe() and work() for the namespace of `calls`. */
  forNamespace(calls: RpcClient): RemoteConsumerOperations {
    const clock = this.#clock;
    const warn = this.#warn;
    const subscribe = (options: SubscribeOptions, handlers: number): RemoteSubscription => {
      const ended = (each: RemoteSubscription): void => void this.#subscriptions.delete(each);
      const connection = this.#connection;
      const acks = this.#acks.forTopic(calls, options.topic);
      const parts = { calls, acks, clock, handlers, ended, warn, connection };
      const subscription = new RemoteSubscription(options, parts);
      this.#subscriptions.add(subscription);
      return subscription;
    };
    return {
      subscribe: (options) => subscribe(options, 1),
      markSettled: (deliveryIds) => this.markSettled(deliveryIds),
      topicOf: (deliveryId) => this.#topicOf(deliveryId),
      work: (options, handler) => {
        const worker = new Worker(options, handler, {
          clock,
          warn,
          subscribe: (wanted) => subscribe(wanted, options.concurrency ?? 1),
          onClosed: (closed) => this.#workers.delete(closed),
        });
        this.#workers.add(worker);
        return worker;
      },
    };
  }

  /** Notifies the subscriptions that a transaction has acked or nacked these deliveries. */
  markSettled(deliveryIds: readonly string[]): void {
    for (const subscription of this.#subscriptions) subscription.markSettled(deliveryIds);
  }

  reroute(): void {
    for (const subscription of this.#subscriptions) subscription.reroute();
  }

  /** Closes all workers and subscriptions. Returns false if the server did not respond in time. */
  async close(timeoutMs: number, waitingCalls: Promise<unknown> | undefined): Promise<boolean> {
    const closed = this.#closeAll(timeoutMs, waitingCalls).then(() => true);
    return (await awaitWithTimeout(this.#clock, timeoutMs + CLOSE_GRACE_MS, closed)) ?? false;
  }

  #topicOf(deliveryId: string): string | undefined {
    for (const subscription of this.#subscriptions) {
      const topic = subscription.topicOf(deliveryId);
      if (topic !== undefined) return topic;
    }
    return undefined;
  }

  async #closeAll(timeoutMs: number, waitingCalls: Promise<unknown> | undefined): Promise<void> {
    await Promise.all(Array.from(this.#workers, (worker) => worker.close({ timeoutMs })));
    await Promise.all(Array.from(this.#subscriptions, (each) => each.close()));
    await waitingCalls;
    await Promise.all([this.#acks.close(), this.#calls.settled()]);
  }
}

function transactOver(
  calls: RpcClient,
  deps: RemoteTransactionDependencies,
): AsyncTransactionForms {
  const atomic = new RemoteAtomicProviders(deps);
  const forms = createAsyncTransactionForms({
    interactive: () => openRemoteTransactionProvider(deps),
    atomic: () => atomic.open(),
    routeOf: (namespace) => calls.routeOf(["namespace", namespace, ""]),
  });
  // Unlike a function of the user, a list of calls ends by itself, so close() can wait for it.
  return { ...forms, atomic: (bind, options) => calls.inProgress(forms.atomic(bind, options)) };
}

/** Builds the database object on an established connection. */
export function createRemoteDatabase(calls: RpcClient, clock: Clock, warn: Warn): RemoteDatabase {
  const consumers = new Consumers(calls, clock, warn);
  const eventsOver = (scoped: RpcClient): EventsApi => {
    return createRemoteEventsApi(scoped, consumers.forNamespace(scoped), clock);
  };
  const streams = new TransactionStreamPool(calls);
  const watches: OpenChangeStreamSet = new Set();
  calls.onRoutesRefreshed(() => {
    for (const each of [consumers, ...watches]) each.reroute();
  });
  const bucketsOver = (name: string) => {
    const source = new RemoteDocumentSource(calls, name, watches);
    return <T extends object>(bucket: string): BucketApi<T> => createBucketApi<T>(source, bucket);
  };
  const namespace = (name: string): NamespaceWithoutJobs => ({
    ...createRemoteKeysAndZMapApis(calls, name, createRemoteKeyWaitProvider(calls, clock)),
    events: eventsOver(calls.inNamespace(name)),
    bucket: bucketsOver(name),
  });
  const close = async (how?: CloseOptions, waitingCalls?: Promise<unknown>): Promise<void> => {
    for (const watch of watches) void watch.return();
    const isAnswered = await consumers.close(parseCloseTimeoutMs(how), waitingCalls);
    streams.close();
    if (isAnswered) return calls.close();
    const lost = "calls in progress fail, and unacknowledged events will be delivered again";
    warn(`Closed without an answer from ${calls.address}: ${lost}`);
    return calls.drop();
  };
  const members = withDatabaseArgumentChecks({
    clock: new SystemDatabaseClock(clock),
    events: eventsOver(calls),
    keys: createRemoteKeysAndZMapApis(
      calls,
      USER_DEFAULT_NAMESPACE,
      createRemoteKeyWaitProvider(calls, clock),
    ).keys,
    namespaces: createRemoteNamespacesApi(calls),
    namespace,
    bucket: bucketsOver(USER_DEFAULT_NAMESPACE),
    zmap: (name = USER_DEFAULT_NAMESPACE) => createRemoteKeysAndZMapApis(calls, name).zmap,
    series: (name) => createSeriesApi(createRemoteSeriesSource(calls), name),
    compact: (how) => compactRemotely(calls, how),
    close,
    [Symbol.asyncDispose]: close,
  });
  const transact = transactOver(calls, {
    streams,
    clock,
    onAnswered: (ids) => consumers.markSettled(ids),
  });
  const home = new RemoteHomeNamespace(calls);
  return withJobAndWorkflowApis(members, transact, { home, nextSlice: () => nextSlice(clock) });
}
