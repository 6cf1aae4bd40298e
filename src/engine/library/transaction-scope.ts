/** Builds the `tx` object of a synchronous transact() function, which covers all data models. */
import type { EventsModel } from "../../models/events/events-model.ts";
import { ZMapKeyspace } from "../../models/zmap/rows.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { globalNamespace } from "../common/session-namespace.ts";
import type { BucketApiFactory } from "../documents/library/bucket-api-factory.ts";
import { createTransactionEventsApi } from "../events/events-scope.ts";
import { createTransactionKeysApi } from "../keys/keys-scope.ts";
import { createTransactionZMapApi } from "../keys/zmap-scope.ts";
import type { SeriesWriteService } from "../series/results/write-service.ts";
import { createTransactionSeriesApi } from "../series/statements/series-api.ts";
import type { SyncTransactionWithoutJobs } from "./database-api.ts";
import { resolveKeyContext } from "./namespace-keys.ts";
import type { NamespaceKeysOptions } from "./namespace-keys.ts";
import type { ResultDelay } from "./transact.ts";

export interface SyncTransactionApiDependencies {
  readonly keys: NamespaceKeysOptions;
  readonly model: EventsModel;
  readonly buckets: BucketApiFactory;
  readonly series: SeriesWriteService;
  readonly delayResult: ResultDelay;
}

export function createSyncTransactionApi(
  tx: Transaction,
  deps: SyncTransactionApiDependencies,
): SyncTransactionWithoutJobs {
  const { keys, model, buckets, series, delayResult } = deps;
  const idOf = (namespace: string): number => keys.namespaces.find(tx, namespace).id;
  return {
    now: keys.clock.now(),
    events: createTransactionEventsApi(model, tx, globalNamespace.id),
    eventsIn: (namespace) => createTransactionEventsApi(model, tx, idOf(namespace)),
    zmap: (namespace = globalNamespace.name) =>
      createTransactionZMapApi(tx, new ZMapKeyspace(idOf(namespace))),
    keys: (namespace = globalNamespace.name) =>
      createTransactionKeysApi(tx, resolveKeyContext(tx, keys, namespace)),
    bucket: (name, namespace = globalNamespace.name) => buckets.scope(tx, { namespace, name }),
    series: (database) => {
      delayResult(() => series.catchUp());
      return createTransactionSeriesApi(tx, series, database);
    },
  };
}
