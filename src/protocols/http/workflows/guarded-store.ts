/**
 * The store of the workflow library, limited to a user's permissions. Each call is checked, because
 * cancelling a run of 0.2.0 also changes the documents of its children and its parent.
 */
import { must } from "../../../base/assert.ts";
import { globalNamespace } from "../../../engine/common/session-namespace.ts";
import type { Database } from "../../../engine/library/database-api.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import { authorizeOperation } from "../../../engine/operations/authorize.ts";
import type { OperationCaller } from "../../../engine/operations/authorize.ts";
import type {
  OperationArguments,
  OperationDefinition,
} from "../../../engine/operations/operation.ts";
import type { JobStore, JobTransaction } from "../../../jobs/job-store.ts";

/**
 * The maximum number of transaction attempts. Concurrent signals to one run conflict, but one of
 * them commits in each round.
 */
const TRIES = 1000;

export function createPermissionCheckedStore(db: Database, caller: OperationCaller): JobStore {
  const { namespace } = caller;
  const guardBucket = <Api extends object>(api: Api, bucket: string): Api => {
    return guarded(api, documentOperations, { ...caller, bucket });
  };
  const data = db.namespace(namespace);
  const store: JobStore = {
    clock: db.clock,
    home: globalNamespace,
    namespace,
    isOtherNamespace: namespace !== globalNamespace.name,
    onClosing: new Set(),
    data: () => ({
      events: guarded(data.events, eventOperations, caller),
      bucket: <T extends object>(name: string) => guardBucket(data.bucket<T>(name), name),
    }),
    transact: (run) =>
      db.transact(
        async (tx) => {
          const writer: JobTransaction = {
            now: db.clock.now(),
            isSync: false,
            events: guarded(tx.eventsIn(namespace), eventOperations, caller),
            bucket: <T extends object>(name: string) => {
              return guardBucket(tx.bucket<T>(name, namespace), name);
            },
          };
          return run(writer, tx);
        },
        { tries: TRIES },
      ),
    write: (run) => store.transact(async (writer) => run(writer)),
  };
  return store;
}

type Operations = Readonly<Record<string, OperationDefinition>>;

function guarded<Api extends object>(
  api: Api,
  operations: Operations,
  caller: OperationCaller,
): Api {
  if (caller.account === undefined) return api;
  return new Proxy(api, {
    get:
      (_api, name: string) =>
      (...args: OperationArguments): unknown => {
        const operation = must(operations[name]);
        const call = (): unknown => {
          authorizeOperation(caller, operation, args);
          return Reflect.apply(Reflect.get(api, name) as () => unknown, api, args);
        };
        // Turn a write's synchronous error into a rejection, so that the caller still awaits the
        // writes that it started earlier.
        return operation.writes(args) ? (async () => call())() : call();
      },
  });
}
