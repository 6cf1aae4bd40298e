/**
 * Wraps the database that open() and connect() return, so that every function validates its
 * arguments first. The argument shapes are in operations/.
 *
 * Protocols do not use this wrapper, because they check types when they decode a request.
 */
import { bucketNameShape, withBucketArgumentChecks } from "../operations/document-operations.ts";
import {
  createArgumentCheckWrapper,
  withChecksOnReturnedApi,
  defineCallSignature,
} from "../operations/check-calls.ts";
import type { AsyncTransactionWithoutJobs } from "./async-transaction-api.ts";
import type { AsyncTransact, AtomicTransact } from "./async-transaction.ts";
import { parseCloseTimeoutMs } from "./close-options.ts";
import {
  withKeysArgumentChecks,
  withNamespacesArgumentChecks,
  withZMapArgumentChecks,
  keyOperations,
  orderedMapOperations,
} from "../operations/key-operations.ts";
import {
  withEventsArgumentChecks,
  libraryEventOperations,
} from "../operations/event-operations.ts";
import { withSeriesArgumentChecks } from "../operations/series-operations.ts";
import type { CompactOptions } from "../common/compaction.ts";
import {
  checkShape,
  functionShape,
  namespaceNameShape,
  objectWithFields,
  optional,
  textShape,
} from "../common/shape.ts";
import { withTransactionArgumentChecks } from "./checked-scope.ts";
import { SeriesCallOrder } from "./series-call-order.ts";
import type {
  CloseOptions,
  DatabaseWithoutJobs,
  NamespaceWithoutJobs,
  SyncTransactionWithoutJobs,
} from "./database-api.ts";
import type { SyncAndAsyncTransact } from "./transact-dispatcher.ts";
import type { CommandItemLimitOptions } from "../operations/item-limit.ts";

const bucket = withChecksOnReturnedApi(
  defineCallSignature({ name: bucketNameShape }),
  withBucketArgumentChecks,
);

const checkedNamespace = createArgumentCheckWrapper<NamespaceWithoutJobs>("namespace()", {
  name: "data",
  events: libraryEventOperations,
  keys: keyOperations,
  zmap: orderedMapOperations,
  bucket,
});

const compactOptionsShape = optional(
  objectWithFields<CompactOptions>({ onProgress: optional(functionShape) }),
);

/** All members except transact(), which is implemented differently over the network. */
export type DatabaseWithoutTransact = Omit<DatabaseWithoutJobs, "transact">;

type Functions = Pick<DatabaseWithoutTransact, "namespace" | "bucket" | "zmap" | "series">;

const checkedFunctions = createArgumentCheckWrapper<Functions>("db", {
  namespace: withChecksOnReturnedApi(
    defineCallSignature({ name: namespaceNameShape }),
    checkedNamespace,
  ),
  bucket,
  zmap: withChecksOnReturnedApi(
    defineCallSignature({ namespace: optional(namespaceNameShape) }),
    withZMapArgumentChecks,
  ),
  series: withChecksOnReturnedApi(
    defineCallSignature({ database: textShape }),
    withSeriesArgumentChecks,
  ),
});

export interface EmbeddedDatabase extends DatabaseWithoutJobs, CommandItemLimitOptions {
  readonly transactAsync: AsyncTransact;
  readonly transactAtomic: AtomicTransact;
  nextSlice(): Promise<void>;
  /** Workers stop at once. All services remain usable until `waitingCalls` has resolved. */
  close(options?: CloseOptions, waitingCalls?: Promise<unknown>): Promise<void>;
}

export interface TransactionFormsWithoutJobs extends SyncAndAsyncTransact<
  SyncTransactionWithoutJobs,
  AsyncTransactionWithoutJobs
> {
  readonly atomic: AtomicTransact;
}

export function createArgumentCheckedTransact(db: EmbeddedDatabase): TransactionFormsWithoutJobs {
  return {
    sync: (operation) =>
      db.transact((tx) => operation(withTransactionArgumentChecks(tx, db.commandItemsMax))),
    async: db.transactAsync,
    atomic: db.transactAtomic,
  };
}

export function withDatabaseArgumentChecks(
  db: DatabaseWithoutTransact & CommandItemLimitOptions & Pick<EmbeddedDatabase, "close">,
): DatabaseWithoutTransact {
  const eventsOf = memoized(withEventsArgumentChecks);
  const keysOf = memoized((keys: DatabaseWithoutTransact["keys"]) =>
    withKeysArgumentChecks(keys, db.commandItemsMax),
  );
  const namespacesOf = memoized(withNamespacesArgumentChecks);
  const seriesOrder = new SeriesCallOrder();
  const functions: Functions = {
    namespace: (name) => db.namespace(name),
    bucket: (name) => db.bucket(name),
    zmap: (name) => db.zmap(name),
    series: (name) => seriesOrder.wrap(db.series(name), name),
  };
  const checked = checkedFunctions(functions, db.commandItemsMax);
  const { namespace, bucket: bucketOf, zmap, series } = checked;
  const close = async (options?: unknown): Promise<void> => {
    const timeoutMs = parseCloseTimeoutMs(options);
    return db.close({ timeoutMs }, seriesOrder.drained(timeoutMs));
  };
  return {
    clock: db.clock,
    // These are getters because the underlying ones throw when used inside a transaction function.
    get events() {
      return eventsOf(db.events);
    },
    get keys() {
      return keysOf(db.keys);
    },
    get namespaces() {
      return namespacesOf(db.namespaces);
    },
    namespace,
    bucket: bucketOf,
    zmap,
    series,
    compact: async (options) => {
      checkShape(compactOptionsShape, options, "db.compact() options");
      return db.compact(options);
    },
    close,
    [Symbol.asyncDispose]: close,
  };
}

/**
 * Memoizes `check` for its latest argument. The result has its functions as own properties, so that
 * test doubles can replace them.
 */
function memoized<Api extends object>(check: (api: Api) => Api): (api: Api) => Api {
  let last: { readonly api: Api; readonly checked: Api } | undefined;
  return (api) => {
    if (last?.api !== api) last = { api, checked: withFields(check(api)) };
    return last.checked;
  };
}

function withFields<Api extends object>(api: Api): Api {
  const fields: Partial<Api> = {};
  for (const name in api) fields[name] = api[name];
  return fields as Api;
}
