/**
 * Exposes the operations of engine/operations through DataService, under names such as "keys.get".
 */
import { must } from "../../../base/assert.ts";
import { CronosError } from "../../../base/errors.ts";
import { keyFromBytes, keyToBytes } from "../../../base/key.ts";
import { homeNamespace, permittedNamespaces } from "../../../engine/auth/namespace-access.ts";
import type { TreeGuard } from "../../../engine/keys/tree-check.ts";
import type { Account, UserStore } from "../../../engine/auth/user-store.ts";
import type { CallGate } from "../../../engine/common/call-gate.ts";
import type { BucketCallExecutor } from "../../../engine/documents/library/bucket-call-executor.ts";
import { bucketCallNames } from "../../../engine/documents/library/run-call.ts";
import type { EventsApi } from "../../../engine/events/events-api.ts";
import type { ListScope } from "../../../engine/keys/collections-api.ts";
import type { KeyScanOptions } from "../../../engine/keys/keys-api.ts";
import type { NamespacesApi } from "../../../engine/keys/namespaces-api.ts";
import type { ZMapApi } from "../../../engine/keys/zmap-api.ts";
import { bytesOf } from "../../../engine/keys/zmap-scope.ts";
import type { Namespace } from "../../../engine/library/database-api.ts";
import { findArgumentError } from "../../../engine/operations/check-calls.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { plainDataEventOperations } from "../../../engine/operations/event-operations.ts";
import { authorizeOperation } from "../../../engine/operations/authorize.ts";
import type { OperationCaller } from "../../../engine/operations/authorize.ts";
import { withEventPermissionChecks } from "../../../engine/operations/guarded-events.ts";
import {
  keyOperations,
  orderedMapTxOperations,
  namespaceOperations,
} from "../../../engine/operations/key-operations.ts";
import { withEventAuditing } from "../../../engine/operations/audited-events.ts";
import { flattenOperations, createMethodInvoker } from "../../../engine/operations/operation.ts";
import type {
  OperationArguments,
  OperationDefinition,
  OperationRunner,
  OperationTable,
} from "../../../engine/operations/operation.ts";
import { keyTypeNames } from "../../../models/keys/key-types.ts";
import { scanRangeForSelector } from "../../../models/zmap/scan.ts";
import type { SchedulerClock } from "../../../ports/scheduler.ts";
import { DataCallArgumentReader } from "../messages/data-call-argument-reader.ts";
import type { DataValue } from "../messages/data-values.ts";
import { sequenceOfCall, validateBsonArgumentsInSlices } from "./bucket-operations.ts";

/** The maximum number of keys in one keys.scan response. */
const SCAN_KEYS_MAX = 1000;

/** The database or transaction on which DataService operations run. */
export interface DataServiceBackend {
  namespace(name: string, gate?: CallGate): Pick<Namespace, "keys" | "zmap">;
  documentsIn(namespace: string, gate?: CallGate): BucketCallExecutor;
  /** Returns a namespace's events. A transaction omits this, as it has its own event operations. */
  eventsOf?(namespace: string): EventsApi;
  readonly users?: Pick<UserStore, "changes">;
  /**
   * Returns the namespaces API. The guard runs with the namespaces that exist when an operation
   * executes, and throws PERMISSION_DENIED.
   */
  namespacesFor?(guard: TreeGuard, gate?: CallGate): NamespacesApi;
}

export interface DataCallContext extends OperationCaller {
  readonly database: DataServiceBackend;
  readonly itemsMax: number | undefined;
  readonly clock: SchedulerClock;
  /** The gate of the connection. A transaction needs none, as its calls run one at a time. */
  readonly gate?: CallGate | undefined;
  /** Aborts a blocking operation when its client disconnects or the server stops. */
  readonly signal?: AbortSignal | undefined;
}

export interface DataOperation {
  readonly operation: OperationDefinition;
  /** Checks permissions and arguments, and then runs the operation. */
  run(caller: DataCallContext, values: readonly DataValue[]): Promise<unknown>;
}

type ApiOf = (
  caller: DataCallContext,
  operation: OperationDefinition,
  args: OperationArguments,
) => object;

const keysOf = ({ database, namespace, gate }: DataCallContext) =>
  database.namespace(namespace, gate).keys;
const mapOf = ({ database, namespace, gate }: DataCallContext) =>
  database.namespace(namespace, gate).zmap;
const treeOf = (
  caller: DataCallContext,
  operation: OperationDefinition,
  args: OperationArguments,
): NamespacesApi => {
  const guard: TreeGuard = {
    check: (namesBelow) => authorizeOperation({ ...caller, namesBelow }, operation, args),
    permissions: () => caller.account?.access,
  };
  const tree = caller.database.namespacesFor?.(guard, caller.gate);
  if (tree !== undefined) return tree;
  throw new CronosError("INVALID_ARGUMENT", "Namespaces cannot be used in a transaction");
};

const eventsOf = ({ database, account, namespace }: DataCallContext): EventsApi => {
  const events = must(database.eventsOf?.(namespace));
  const changes = database.users?.changes;
  if (account === undefined || changes === undefined) return events;
  // Lists are limited to the topics that the user may read.
  const shown = withEventPermissionChecks(events, { account, namespace });
  return withEventAuditing(shown, { changes, actor: account, namespace });
};

/** The operations that need server-side logic besides calling the embedded API's function. */
const special: Readonly<Record<string, OperationRunner<DataCallContext>>> = {
  "keys.scan": scan,
  ...waitsFor("list"),
  ...waitsFor("sorted"),
  "zmap.key": selectedKey,
  "events.result": (caller, args) => {
    const [topic, id, options] = args as Parameters<EventsApi["result"]>;
    return eventsOf(caller).result(topic, id, { ...options, signal: caller.signal });
  },
  "events.readOutput": (caller, args) => {
    const [request, options] = args as Parameters<EventsApi["readOutput"]>;
    return eventsOf(caller).readOutput(request, { ...options, signal: caller.signal });
  },
  "namespaces.list": async (caller, args) => {
    const [path] = args as readonly [string?];
    const names = await treeOf(caller, namespaceOperations.list, args).list(path);
    return permittedNamespaces(names, path, caller.account?.access);
  },
};

/**
 * Returns the operations behind a client's blocking take() on a list or sorted set. The take itself
 * never waits on the server, where it could remove an element for a client that has just given up.
 */
function waitsFor(type: "list" | "sorted"): Record<string, OperationRunner<DataCallContext>> {
  return {
    [`keys.${type}.take`]: (caller, args) => {
      const [key] = args as Parameters<ListScope["take"]>;
      return keysOf(caller)[type].take(key, { waitMs: 0 });
    },
    [`keys.${type}.wait`]: (caller, args) => {
      const [key, options] = args as Parameters<ListScope["wait"]>;
      return keysOf(caller)[type].wait(key, { ...options, signal: caller.signal });
    },
  };
}

function dataOperationsFrom(
  prefix: string,
  table: OperationTable,
  apiOf: ApiOf,
): [string, DataOperation][] {
  return flattenOperations(table).map(([member, operation]) => {
    const name = `${prefix}.${member}`;
    const call = createMethodInvoker(member);
    const run: DataOperation["run"] = async (caller, args) => {
      authorizeOperation(caller, operation, args);
      const refusal = findArgumentError(operation, args, { name, itemsMax: caller.itemsMax });
      if (refusal !== undefined) throw refusal;
      return special[name]?.(caller, args) ?? call(apiOf(caller, operation, args), args);
    };
    return [name, { operation, run }];
  });
}

/**
 * The bucket operations. Each takes a bucket name, a BSON document and an optional sequence (see
 * bucket-call-executor.ts).
 */
const bucketOperations = bucketCallNames.map((call): [string, DataOperation] => {
  const name = `bucket.${call}`;
  const operation = documentOperations[call];
  const run: DataOperation["run"] = async (caller, values) => {
    authorizeOperation({ ...caller, bucket: String(values[0] ?? "") }, operation);
    const given = new DataCallArgumentReader(name, values);
    const bucket = given.text(0);
    const { database, namespace, gate, clock } = caller;
    const sequence = gate && sequenceOfCall(given);
    const start = (args: Buffer) =>
      database.documentsIn(namespace, gate).call({ bucket, operation: call, args, sequence });
    const checked = validateBsonArgumentsInSlices(given.bytes(1), clock);
    if (Buffer.isBuffer(checked)) return start(checked);
    return gate === undefined ? checked.then(start) : gate.after(checked, start);
  };
  return [name, { operation, run }];
});

export const dataOperations: ReadonlyMap<string, DataOperation> = new Map([
  ...dataOperationsFrom("keys", keyOperations, keysOf),
  ...dataOperationsFrom("zmap", orderedMapTxOperations, mapOf),
  ...dataOperationsFrom("namespaces", namespaceOperations, treeOf),
  ...dataOperationsFrom("events", plainDataEventOperations, eventsOf),
  ...bucketOperations,
]);

/** Throws INVALID_ARGUMENT for an unknown name. */
export function findOperation(name: string): DataOperation {
  const operation = dataOperations.get(name);
  if (operation !== undefined) return operation;
  throw new CronosError("INVALID_ARGUMENT", `Call ${JSON.stringify(name)}: no such operation`);
}

/** Returns the full name of a request's namespace, which defaults to the caller's home. */
export function namespaceOfRequest(
  { namespace }: { readonly namespace: string },
  account: Account | undefined,
): string {
  return namespace === "" ? homeNamespace(account?.access) : namespace;
}

/** Returns { keys, isEnd }; the caller continues after the last key. */
async function scan(caller: DataCallContext, args: OperationArguments): Promise<DataValue> {
  const given = new DataCallArgumentReader("keys.scan", args as readonly DataValue[]);
  const type = args[1] === undefined ? {} : { type: given.word(1, keyTypeNames) };
  const found: Buffer[] = [];
  for await (const key of keysOf(caller).scan({ ...(args[0] as KeyScanOptions), ...type })) {
    found.push(key);
    if (found.length >= SCAN_KEYS_MAX) return { keys: found, isEnd: false };
  }
  return { keys: found, isEnd: true };
}

/** Resolves a key selector, considering only the keys that the user may read. */
async function selectedKey(caller: DataCallContext, args: OperationArguments): Promise<DataValue> {
  const [bytes, selector] = args as Parameters<ZMapApi["key"]>;
  const api = mapOf(caller);
  const access = caller.account?.access;
  if (access === undefined || access.isUnrestricted) return api.key(bytes, selector);
  const key = keyFromBytes(bytesOf(bytes));
  const within = access.readableRangeAround(key);
  const { begin, end, reverse } = scanRangeForSelector({ key, selector, within });
  const [found] = await api.range({
    ...(begin === undefined ? {} : { begin: keyToBytes(begin) }),
    ...(end === undefined ? {} : { end: keyToBytes(end) }),
    limit: 1,
    reverse,
  });
  return found?.key;
}
