/**
 * Wraps the database that open() and connect() return, so that every function validates its
 * arguments first. The argument shapes are in operations/.
 *
 * Protocols do not use this wrapper, because they check types when they decode a request.
 */
import { bucketName, checkedBucket } from "../operations/document-operations.ts";
import { checkedBy, gives, takes } from "../operations/check-calls.ts";
import type { CoreTransaction } from "./async-transaction-api.ts";
import type { AsyncTransact } from "./async-transaction.ts";
import { closeTimeoutMs } from "./close-options.ts";
import {
  checkedKeys,
  checkedNamespaces,
  checkedZMap,
  keyOperations,
  mapOperations,
} from "../operations/key-operations.ts";
import { checkedEvents, libraryEventOperations } from "../operations/event-operations.ts";
import { checkedSeries } from "../operations/series-operations.ts";
import { namespaceName, optional, text } from "../common/shape.ts";
import { checkedScope } from "./checked-scope.ts";
import type { CoreDatabase, CoreNamespace, CoreScope } from "./database-api.ts";
import type { TransactForms } from "./either-transact.ts";
import type { ItemLimit } from "../operations/item-limit.ts";

const bucket = gives(takes({ name: bucketName }), checkedBucket);

const checkedNamespace = checkedBy<CoreNamespace>("namespace()", {
  name: "data",
  events: libraryEventOperations,
  keys: keyOperations,
  zmap: mapOperations,
  bucket,
});

/** All members except transact(), which is implemented differently over the network. */
export type Members = Omit<CoreDatabase, "transact">;

type Functions = Pick<Members, "namespace" | "bucket" | "zmap" | "series">;

const checkedFunctions = checkedBy<Functions>("db", {
  namespace: gives(takes({ name: namespaceName }), checkedNamespace),
  bucket,
  zmap: gives(takes({ namespace: optional(namespaceName) }), checkedZMap),
  series: gives(takes({ database: text }), checkedSeries),
});

export interface EmbeddedDatabase extends CoreDatabase, ItemLimit {
  readonly transactAsync: AsyncTransact;
}

export function checkedTransact(db: EmbeddedDatabase): TransactForms<CoreScope, CoreTransaction> {
  return {
    sync: (operation) => db.transact((tx) => operation(checkedScope(tx, db.commandItemsMax))),
    async: db.transactAsync,
  };
}

export function checkedMembers(db: Members & ItemLimit): Members {
  const eventsOf = remembered(checkedEvents);
  const keysOf = remembered((keys: Members["keys"]) => checkedKeys(keys, db.commandItemsMax));
  const namespacesOf = remembered(checkedNamespaces);
  const { namespace, bucket: bucketOf, zmap, series } = checkedFunctions(db, db.commandItemsMax);
  const close = async (options?: unknown): Promise<void> => {
    return db.close({ timeoutMs: closeTimeoutMs(options) });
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
    close,
    [Symbol.asyncDispose]: close,
  };
}

/**
 * Memoizes `check` for its latest argument. The result has its functions as own properties, so that
 * test doubles can replace them.
 */
function remembered<Api extends object>(check: (api: Api) => Api): (api: Api) => Api {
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
