/**
 * Implements keys, ordered maps and namespaces over gRPC, with the same types, results and errors
 * as an embedded database. Each call is one request that names an operation of
 * engine/operations/key-operations.ts.
 */
import { keyToBytes } from "../base/key.ts";
import { withBlockingRetry } from "../engine/keys/key-waits.ts";
import type { KeyWaitProvider, BlockingCallContext } from "../engine/keys/key-waits.ts";
import type { KeyScanOptions, KeysApi } from "../engine/keys/keys-api.ts";
import type { NamespacesApi } from "../engine/keys/namespaces-api.ts";
import type { Namespace } from "../engine/library/database-api.ts";
import type { ZMapApi } from "../engine/keys/zmap-api.ts";
import {
  keyOperations,
  orderedMapOperations,
  namespaceOperations,
} from "../engine/operations/key-operations.ts";
import { createApiFromOperations } from "../engine/operations/operation.ts";
import type {
  OperationArguments,
  OperationDefinition,
  OperationRunner,
} from "../engine/operations/operation.ts";
import type { Clock } from "../ports/clock.ts";
import { decodeDataValue, encodeDataValue } from "../protocols/grpc/messages/data-values.ts";
import type { DataValue } from "../protocols/grpc/messages/data-values.ts";
import type { DataValueMessage } from "../protocols/grpc/messages/messages.ts";
import type { RpcClient } from "./rpc-client.ts";
import { waitForZMapKeyChange } from "./watch-map.ts";

/**
 * The transport of calls: a connection, where each call commits separately, or an open transaction.
 */
type Calls = Pick<RpcClient, "call"> & Partial<Pick<RpcClient, "retryMs">>;

/**
 * The namespace name that selects the user's home namespace, which is "global" unless an ACL rule
 * changes it.
 */
export const USER_DEFAULT_NAMESPACE = "";

export interface RemoteOperationContext extends BlockingCallContext {
  readonly calls: Calls;
}

/** Returns the keys and the ordered map of a namespace on the server. */
export function createRemoteKeysAndZMapApis(
  calls: Calls,
  name: string,
  waits?: KeyWaitProvider,
): Pick<Namespace, "name" | "keys" | "zmap"> {
  const callContext = { calls, namespace: name, waits };
  return { name, keys: remoteKeys(callContext), zmap: remoteZMap(callContext) };
}

/** Implements blocking waits for keys. A wait changes nothing, so it is retried like a read. */
export function createRemoteKeyWaitProvider(calls: RpcClient, clock: Clock): KeyWaitProvider {
  const until: KeyWaitProvider["until"] = async (awaited) => {
    const { namespace, operation, key, timeoutMs } = awaited;
    const args = [keyToBytes(key), { waitMs: timeoutMs }].map(encodeDataValue);
    const request = { operation: `keys.${operation}`, namespace, arguments: args };
    const { signal, end } = calls.beginWait(awaited.signal);
    try {
      const options = { signal, isRepeatable: true, mayBlock: true };
      await calls.call("DataService", "Call", request, options);
    } finally {
      end();
      signal.throwIfAborted();
    }
  };
  return { clock, until };
}

/** Returns the API that manages the server's namespaces. */
export function createRemoteNamespacesApi(calls: RpcClient): NamespacesApi {
  return remoteTree({ calls, namespace: USER_DEFAULT_NAMESPACE });
}

/** Returns a function that runs the operation through DataService.Call. */
export function createRemoteOperationRunner(
  name: string,
  { shapes, rest }: OperationDefinition,
): OperationRunner<RemoteOperationContext> {
  return async (callContext, args) => {
    // Drop extra arguments, such as the index that Array.map() passes to its callback.
    const sent = (rest === undefined ? args.slice(0, shapes.length) : args).map((each, at) => {
      return shapes[at]?.toWire?.(each) ?? each;
    });
    return call(callContext, name, sent);
  };
}

async function call(
  { calls, namespace }: RemoteOperationContext,
  operation: string,
  args: OperationArguments,
) {
  const request = { operation, namespace, arguments: (args as DataValue[]).map(encodeDataValue) };
  return decodeDataValue(await calls.call<DataValueMessage>("DataService", "Call", request));
}

const remoteKeys = createApiFromOperations<KeysApi, RemoteOperationContext>(
  keyOperations,
  (name, operation) => {
    if (name === "scan")
      return (callContext, [options = {}]) => scan(callContext, options as KeyScanOptions);
    const run = createRemoteOperationRunner(`keys.${name}`, operation);
    if (name !== "set") return withBlockingRetry(name, run);
    // Undefined fields are not sent, so restore `old`, which the embedded database always returns.
    return async (callContext, args) => ({
      old: undefined,
      ...((await run(callContext, args)) as object),
    });
  },
);

const remoteZMap = createApiFromOperations<ZMapApi, RemoteOperationContext>(
  orderedMapOperations,
  (name, operation) => {
    if (name !== "watch") return createRemoteOperationRunner(`zmap.${name}`, operation);
    return async ({ calls, namespace }, args) => {
      const [key, { signal } = {}] = args as Parameters<ZMapApi["watch"]>;
      const bytes = typeof key === "string" ? Buffer.from(key) : key;
      await waitForZMapKeyChange(calls, { namespace, key: bytes }, signal);
    };
  },
);

const remoteTree = createApiFromOperations<NamespacesApi, RemoteOperationContext>(
  namespaceOperations,
  (name, operation) => {
    return createRemoteOperationRunner(`namespaces.${name}`, operation);
  },
);

async function* scan(
  callContext: RemoteOperationContext,
  options: KeyScanOptions,
): AsyncGenerator<Buffer> {
  const { type, ...rest } = options;
  let { after } = options;
  let isEnd = false;
  while (!isEnd) {
    const answer = await call(callContext, "keys.scan", [{ ...rest, after }, type]);
    const page = answer as { readonly keys: readonly Buffer[]; readonly isEnd: boolean };
    yield* page.keys;
    after = page.keys.at(-1);
    isEnd = page.isEnd;
  }
}
