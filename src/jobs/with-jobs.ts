/** Adds the job and workflow APIs to a database, its namespaces and its transactions. */
import { memoize } from "../base/maps.ts";
import type {
  DatabaseWithoutTransact,
  TransactionFormsWithoutJobs,
} from "../engine/library/checked-database.ts";
import { withCallOrder } from "../engine/library/ordered-database.ts";
import type { SliceableDatabase } from "../engine/library/ordered-database.ts";
import { forwardMissingMembers } from "../engine/common/forward-members.ts";
import type {
  AsyncTransactionWithoutJobs,
  RemoteTransaction,
} from "../engine/library/async-transaction-api.ts";
import { TransactionCallTracker } from "../engine/library/transaction-call-tracker.ts";
import {
  withDatabaseArgumentChecks,
  createArgumentCheckedTransact,
} from "../engine/library/checked-database.ts";
import type {
  CloseOptions,
  SyncTransactionWithoutJobs,
  Database,
  DatabaseClock,
  TransactionScope,
} from "../engine/library/database-api.ts";
import type { SyncAndAsyncTransact } from "../engine/library/transact-dispatcher.ts";
import { createTransactDispatcher } from "../engine/library/transact-dispatcher.ts";
import type { AtomicOptions } from "../engine/library/atomic/atomic-api.ts";
import type { BoundCall } from "../engine/library/atomic/bound-call.ts";
import { checkAtomicArguments, checkNamespace } from "../engine/library/transact-arguments.ts";
import { markOutage } from "../engine/library/run-transaction.ts";
import type { ScopedTransactOptions } from "../engine/library/run-transaction.ts";
import { isInAsyncTransaction } from "../engine/library/transaction-limiter.ts";
import { addJobBatch, addJob } from "./add-job.ts";
import { DescribedCalls } from "./atomic/described-calls.ts";
import type { DescribeCalls } from "./atomic/described-calls.ts";
import type { JobStore, JobTransaction } from "./job-store.ts";
import { createJobsApi } from "./jobs.ts";
import { TransactionCallOrder } from "./transaction-call-order.ts";
import { transactionInNamespace } from "./transaction-in-namespace.ts";
import { workflowWriteOperations } from "./workflows/transaction-workflows.ts";
import { createWorkflowsApi } from "./workflows/workflows.ts";
import { globalNamespace } from "../engine/common/session-namespace.ts";

/**
 * The attempt limit of internal transactions. It is high because many signals or children of one
 * run can conflict with each other, although one of them always commits.
 */
const INTERNAL_TRANSACTION_TRIES = 1000;
const STORES_MAX = 1_000;

/** The caller has no function that a retry would repeat, so atomic() tries more often. */
const ATOMIC_TRIES_DEFAULT = 100;

/** The code that runs the calls of atomic() awaits each of them. */
const untracked = { watch: <T>(_name: string, outcome: Promise<T>): Promise<T> => outcome };

/** Builds the database object that open() returns. */
export function createLibraryDatabase(engine: SliceableDatabase): Database {
  const ordered = withCallOrder(engine);
  return forwardMissingMembers(
    engine,
    withJobAndWorkflowApis(
      withDatabaseArgumentChecks(ordered),
      createArgumentCheckedTransact(ordered),
      { home: globalNamespace, nextSlice: () => engine.nextSlice() },
    ),
  );
}

export function withJobAndWorkflowApis(
  db: DatabaseWithoutTransact,
  core: TransactionFormsWithoutJobs,
  { home, nextSlice }: Required<Pick<JobStore, "home" | "nextSlice">>,
): Database {
  const { clock, namespace: coreNamespace, close: closeCore } = db;
  const onClosing = new Set<() => void>();
  const newStore = (namespace?: string): JobStore => ({
    clock,
    onClosing,
    home,
    nextSlice,
    get namespace() {
      return namespace ?? home.name;
    },
    get isOtherNamespace() {
      return namespace !== undefined && namespace !== home.name;
    },
    data: () => (namespace === undefined ? db : coreNamespace(namespace)),
    transact: (run) => {
      const scope = { clock, namespace, isSync: false };
      return forms.async((tx) => run(writerOf(tx, scope), tx), {
        tries: INTERNAL_TRANSACTION_TRIES,
        namespace,
      });
    },
    atomic: (describe, save) => {
      const calls = new DescribedCalls(describe, namespace);
      const last = (tx: AsyncTransactionWithoutJobs): BoundCall => ({
        isDeferred: true,
        storesResults: true,
        run: (results) => save(writerOf(tx, { clock, namespace, isSync: false }), results),
      });
      return runCalls(calls, { tries: INTERNAL_TRANSACTION_TRIES, namespace }, last);
    },
    write: async (run) => {
      // Inside an asynchronous transaction, avoid the synchronous path, so that a nested
      // transaction fails in an embedded database as it does over the network.
      const sync = isInAsyncTransaction() ? undefined : core.sync;
      const scope = { clock, namespace, isSync: sync !== undefined };
      if (sync !== undefined) return sync((tx) => run(writerOf(tx, scope)));
      return core.async(async (tx) => run(writerOf(tx, scope)), {
        tries: INTERNAL_TRANSACTION_TRIES,
        namespace,
      });
    },
  });
  // A literal with getters is slow to create, and each job of a transaction needs a store.
  const defaultStore = newStore();
  const storeIn = memoize(STORES_MAX, newStore);
  const storeOf: StoreOf = (name) => (name === undefined ? defaultStore : storeIn(name));
  const forms = transactWithJobs(core, storeOf);
  const runCalls = (
    calls: DescribedCalls,
    options: ScopedTransactOptions,
    last?: (tx: AsyncTransactionWithoutJobs) => BoundCall,
  ): Promise<unknown[]> => {
    const bind = (tx: AsyncTransactionWithoutJobs): BoundCall[] => {
      const bound = calls.bind(extend(tx, storeOf, { calls: untracked }) as RemoteTransaction);
      return last === undefined ? bound : [...bound, last(tx)];
    };
    return explained(core.atomic(bind, options), calls);
  };
  const apisOf = (store: JobStore) => ({
    jobs: createJobsApi(store),
    workflows: createWorkflowsApi(store),
  });
  const close = (options?: CloseOptions): Promise<void> => {
    for (const listener of onClosing) listener();
    return closeCore(options);
  };
  return Object.assign(db as Omit<DatabaseWithoutTransact, "namespace">, apisOf(storeOf()), {
    namespace: (name: string) => {
      const transact = createTransactDispatcher(transactIn(name, forms));
      return Object.assign(coreNamespace(name), apisOf(storeOf(name)), {
        transact,
        atomic: createAtomic(runCalls, name),
      });
    },
    transact: createTransactDispatcher(forms),
    atomic: createAtomic(runCalls),
    close,
    [Symbol.asyncDispose]: close,
  });
}

function createAtomic(
  run: (calls: DescribedCalls, options: ScopedTransactOptions) => Promise<unknown[]>,
  namespace?: string,
): Database["atomic"] {
  // Like transact(), this is not async: a nested call must throw, since it may never be awaited.
  const atomic = (describe: DescribeCalls, options?: AtomicOptions): Promise<unknown[]> => {
    let calls: DescribedCalls;
    try {
      checkAtomicArguments(describe, options);
      calls = new DescribedCalls(describe, namespace);
    } catch (error) {
      return Promise.reject(error);
    }
    return run(calls, { ...options, tries: options?.tries ?? ATOMIC_TRIES_DEFAULT, namespace });
  };
  // The cast is safe because each call returns what the function of the same name does.
  return atomic as Database["atomic"];
}

function explained(done: Promise<unknown[]>, calls: DescribedCalls): Promise<unknown[]> {
  const named = done.catch((error: unknown) => Promise.reject(calls.explain(error)));
  // The enclosing transaction reports a nested one.
  if (isInAsyncTransaction()) named.catch(() => {});
  return named;
}

function transactIn(name: string, { sync, async }: SyncAndAsyncTransact): SyncAndAsyncTransact {
  return {
    sync: sync && ((operation) => sync((tx) => operation(tx.namespace(name)))),
    async: (operation, options) =>
      async((tx) => operation(tx.namespace(name)), { ...options, namespace: name }),
  };
}

type StoreOf = (namespace?: string) => JobStore;

function transactWithJobs(
  { sync, async }: SyncAndAsyncTransact<SyncTransactionWithoutJobs, AsyncTransactionWithoutJobs>,
  storeOf: StoreOf,
): SyncAndAsyncTransact {
  return {
    sync: sync && ((operation) => sync((tx) => operation(extend(tx, storeOf) as TransactionScope))),
    async: (operation, options) => {
      return async(async (tx) => {
        // Track the job and workflow calls, because each makes several database calls that must all
        // finish before the commit.
        const calls = new TransactionCallTracker();
        const extended = extend(tx, storeOf, { calls, order: new TransactionCallOrder() });
        const result = await operation(extended as RemoteTransaction);
        await calls.allDone();
        return result;
      }, options);
    },
  };
}

interface AsyncCalls {
  readonly calls?: Pick<TransactionCallTracker, "watch">;
  readonly order?: TransactionCallOrder;
}

/**
 * Adds the job and workflow functions to a transaction. They return promises if `calls` is given.
 */
function extend(
  tx: SyncTransactionWithoutJobs | AsyncTransactionWithoutJobs,
  storeOf: StoreOf,
  { calls, order }: AsyncCalls = {},
): unknown {
  // A call on jobs or workflows waits for its turn once, and then uses the original operations.
  const unordered = order === undefined ? tx : { ...tx };
  if (calls !== undefined && order !== undefined) {
    const { events, eventsIn } = unordered as AsyncTransactionWithoutJobs;
    Object.assign(tx, {
      events: order.ordered(events, calls),
      eventsIn: (namespace: string) => order.ordered(eventsIn(namespace), calls),
    });
  }
  const bind = <Args extends unknown[]>(
    name: string,
    namespace: string | undefined,
    write: (store: JobStore, writer: JobTransaction, ...args: Args) => unknown,
  ) => {
    return (...args: Args): unknown => {
      const store = storeOf(namespace);
      const scope = { clock: store.clock, namespace, isSync: calls === undefined, order };
      const run = (): unknown => write(store, writerOf(unordered, scope), ...args);
      return calls === undefined ? run() : calls.watch(name, markingOutages(run));
    };
  };
  const jobsIn = (namespace?: string) => ({
    add: bind("jobs.add", namespace, addJob),
    batch: bind("jobs.batch", namespace, addJobBatch),
  });
  const workflowsIn = (namespace?: string) => ({
    start: bind("workflows.start", namespace, workflowWriteOperations.start),
    signal: bind("workflows.signal", namespace, workflowWriteOperations.signal),
    cancel: bind("workflows.cancel", namespace, workflowWriteOperations.cancel),
  });
  const checked = (name: string, apiIn: (namespace: string) => object) => (namespace: string) => {
    checkNamespace(namespace, name);
    return apiIn(namespace);
  };
  return Object.assign(tx, {
    jobs: jobsIn(),
    workflows: workflowsIn(),
    jobsIn: checked("jobsIn", jobsIn),
    workflowsIn: checked("workflowsIn", workflowsIn),
    namespace: checked("namespace", (name) =>
      transactionInNamespace(tx as RemoteTransaction, () => name),
    ),
  });
}

async function markingOutages(call: () => unknown): Promise<unknown> {
  try {
    return await call();
  } catch (error) {
    throw markOutage(error);
  }
}

function writerOf(
  tx: SyncTransactionWithoutJobs | AsyncTransactionWithoutJobs,
  scope: { clock: DatabaseClock; namespace: string | undefined } & Pick<
    JobTransaction,
    "isSync" | "order"
  >,
): JobTransaction {
  const { clock, namespace, isSync, order } = scope;
  return {
    now: clock.now(),
    isSync,
    order,
    events: namespace === undefined ? tx.events : tx.eventsIn(namespace),
    bucket: <T extends object>(name: string) => tx.bucket<T>(name, namespace),
  };
}
