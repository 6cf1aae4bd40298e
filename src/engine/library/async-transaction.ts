/** The part of async transact() that the embedded database and the remote client share. */
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { checkShape, textShape } from "../common/shape.ts";
import type { BucketApi } from "../documents/library/bucket-api.ts";
import { createBucketApi } from "../documents/library/bucket.ts";
import type { BucketCallExecutor } from "../documents/library/bucket-call-executor.ts";
import type { KeysApi } from "../keys/keys-api.ts";
import type { ZMapApi } from "../keys/zmap-api.ts";
import { createArgumentCheckWrapper } from "../operations/check-calls.ts";
import { withAsyncTxBucketArgumentChecks } from "../operations/document-operations.ts";
import { remoteTxEventCallSignatures } from "../operations/event-operations.ts";
import { withAsyncTxSeriesArgumentChecks } from "../operations/series-operations.ts";
import type { LineWriteRequest } from "../series/results/write-service.ts";
import { buildLineWriteRequest } from "../series/statements/series-api.ts";
import type {
  AsyncTransactionWithoutJobs,
  RemoteTransactionEvents,
} from "./async-transaction-api.ts";
import type { AtomicAttempt, BoundCall } from "./atomic/bound-call.ts";
import type { TransactionCallTracker } from "./transaction-call-tracker.ts";
import type {
  ConnectionProvider,
  ScopedTransactOptions,
  TransactOptions,
} from "./run-transaction.ts";
import { runTransaction } from "./run-transaction.ts";
import {
  checkBucketName,
  withAsyncKeysArgumentChecks,
  withAsyncZMapArgumentChecks,
  checkNamespace,
} from "./transact-arguments.ts";
import { TransactionLimiter } from "./transaction-limiter.ts";
import type { CommandItemLimitOptions } from "../operations/item-limit.ts";

/** The maximum number of concurrent transactions per database object. Additional ones wait. */
const TRANSACTIONS_MAX = 64;

const checkedEventChanges = createArgumentCheckWrapper<RemoteTransactionEvents>(
  "tx.events",
  remoteTxEventCallSignatures,
);

/**
 * A transaction's operations, without argument validation. An omitted namespace means the default
 * namespace.
 */
export interface UncheckedTransactionApi extends CommandItemLimitOptions {
  readonly now: number;
  events(namespace?: string): RemoteTransactionEvents;
  keys(namespace?: string): KeysApi;
  zmap(namespace?: string): Omit<ZMapApi, "watch">;
  documents(namespace?: string): BucketCallExecutor;
  writeSeries(request: LineWriteRequest): Promise<void>;
}

export type AsyncTransact = <T>(
  operation: (tx: AsyncTransactionWithoutJobs) => Promise<T>,
  options?: ScopedTransactOptions,
) => Promise<T>;

/** Wraps a transaction, so that the caller can observe its start and end. */
export type TransactionTracker = <T>(transact: () => Promise<T>) => Promise<T>;

/** Runs the calls that `bind` returns for each attempt, and resolves with their results. */
export type AtomicTransact = (
  bind: (tx: AsyncTransactionWithoutJobs) => readonly BoundCall[],
  options: ScopedTransactOptions,
) => Promise<unknown[]>;

export interface AsyncTransactionForms {
  readonly async: AsyncTransact;
  readonly atomic: AtomicTransact;
}

/** Supplies the connection for every attempt of one transaction. */
export interface TransactionProvider<Tx> extends ConnectionProvider<Tx> {
  close(hasCommitted: boolean): void;
}

export interface TransactionProviders {
  readonly interactive: () => TransactionProvider<AsyncTransactionWithoutJobs>;
  readonly atomic: () => TransactionProvider<AtomicAttempt>;
  /** Identifies the direct connection to the namespace's home shard, if there is one. */
  readonly routeOf?: (namespace: string) => object | undefined;
}

/** Builds the async transact() and atomic(), which share the limit on concurrent transactions. */
export function createAsyncTransactionForms(
  providers: TransactionProviders,
  track: TransactionTracker = (transact) => transact(),
  separate?: () => Promise<void>,
): AsyncTransactionForms {
  const slots = new TransactionLimiter(TRANSACTIONS_MAX, separate);
  // With one limit, the transactions that wait for a frozen shard would hold up all others.
  const slotsByRoute = new WeakMap<object, TransactionLimiter>();
  const slotsFor = ({ namespace }: ScopedTransactOptions): TransactionLimiter => {
    const route = namespace === undefined ? undefined : providers.routeOf?.(namespace);
    if (route === undefined) return slots;
    if (!slotsByRoute.has(route)) slotsByRoute.set(route, new TransactionLimiter(TRANSACTIONS_MAX));
    return must(slotsByRoute.get(route));
  };
  const limited = <T>(options: ScopedTransactOptions, run: () => Promise<T>): Promise<T> => {
    return slots.refuseNested() ?? track(() => slotsFor(options).use(run, options.hasWaited));
  };
  return {
    async: (operation, options = {}) => {
      let attempts = 0;
      const run = (tx: AsyncTransactionWithoutJobs) =>
        slots.call(() => operation(tx), attempts++, tx);
      return limited(options, () => runAndClose(providers.interactive(), run, options));
    },
    atomic: (bind, options) => {
      const run = (attempt: AtomicAttempt) => attempt.run(bind(attempt.tx));
      return limited(options, async () => (await runAndClose(providers.atomic(), run, options))());
    },
  };
}

async function runAndClose<Tx, Result>(
  provider: TransactionProvider<Tx>,
  run: (tx: Tx) => Promise<Result>,
  options: TransactOptions,
): Promise<Result> {
  let hasCommitted = false;
  try {
    const result = await runTransaction(provider, run, options);
    hasCommitted = true;
    return result;
  } finally {
    provider.close(hasCommitted);
  }
}

const untracked = { watched: <Api>(api: Api): Api => api };

/** Builds the `tx` object, which validates arguments and registers every call in `calls`. */
export function createArgumentCheckedTransaction(
  data: UncheckedTransactionApi,
  calls: Pick<TransactionCallTracker, "watched"> = untracked,
): AsyncTransactionWithoutJobs {
  const eventsIn = (namespace?: string): RemoteTransactionEvents => {
    return calls.watched(checkedEventChanges(data.events(namespace)), "events.");
  };
  return {
    now: data.now,
    events: eventsIn(),
    eventsIn: (namespace) => {
      checkNamespace(namespace, "eventsIn");
      return eventsIn(namespace);
    },
    keys: (namespace) => {
      if (namespace !== undefined) checkNamespace(namespace, "keys");
      return calls.watched(
        withAsyncKeysArgumentChecks(data.keys(namespace), data.commandItemsMax),
        "keys.",
      );
    },
    zmap: (namespace) => {
      if (namespace !== undefined) checkNamespace(namespace, "zmap");
      return calls.watched(withAsyncZMapArgumentChecks(data.zmap(namespace)), "zmap.");
    },
    bucket: <T extends object>(name: string, namespace?: string) => {
      checkBucketName(name);
      if (namespace !== undefined) checkNamespace(namespace, "bucket");
      const checked = withAsyncTxBucketArgumentChecks(
        createBucketApi(data.documents(namespace), name),
      );
      return calls.watched(checked, "bucket.") as Omit<BucketApi<T>, "watch">;
    },
    series: (database) => {
      checkShape(textShape, database, "tx.series() database");
      const checked = withAsyncTxSeriesArgumentChecks({
        write: async (input, options) => {
          const request = buildLineWriteRequest(database, input, options);
          // The lines are copied because the caller may reuse its buffer before the commit.
          await data.writeSeries({ ...request, lines: Buffer.from(request.lines) });
        },
      });
      return calls.watched(checked, "series.");
    },
  };
}

export function transactionEndedError(operation: string): CronosError {
  return new CronosError(
    "CLOSED",
    `Call and await ${operation} inside the transaction function: the transaction has ended, ` +
      "and may have committed without this call",
  );
}
