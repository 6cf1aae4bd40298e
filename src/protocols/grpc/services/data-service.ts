/** Serves DataService, through which connect() uses keys, ordered maps, namespaces and buckets. */
import type {
  ServerUnaryCall,
  UntypedServiceImplementation,
  handleUnaryCall,
  sendUnaryData,
} from "@grpc/grpc-js";
import { CronosError } from "../../../base/errors.ts";
import { onRevoked, permissionOfAccount } from "../../../engine/auth/while-allowed.ts";
import { authorizeOperation } from "../../../engine/operations/authorize.ts";
import { orderedMapOperations } from "../../../engine/operations/key-operations.ts";
import { sameBytes } from "../../../shard/read-refresh.ts";
import { writerKindOfRequest } from "../../../shard/shard-storage.ts";
import type { DataValue } from "../messages/data-values.ts";
import type { ConnectionGates } from "./connection-gates.ts";
import type { DataServiceBackend } from "./data-operations.ts";
import { findOperation, namespaceOfRequest } from "./data-operations.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import type { SchedulerClock } from "../../../ports/scheduler.ts";
import { encodeCallReply } from "../messages/data-replies.ts";
import type { DataReply } from "../messages/data-replies.ts";
import { decodeDataValue } from "../messages/data-values.ts";
import { decodeArguments, isLargeDataRequest, sizeIfLarge } from "../messages/large-requests.ts";
import type { DataRequest, DataValueMessage } from "../messages/messages.ts";
import type { GrpcEngine } from "./grpc-engine.ts";
import { toGrpcStatus } from "../messages/grpc-status.ts";
import type { LongLivedCallRegistry } from "./long-lived-call-registry.ts";
import { locateShardHandler } from "./locate.ts";
import { authenticateCaller } from "./namespace-handlers.ts";
import { isWriteRequest } from "./request-writes.ts";
import { transactHandler } from "./transact.ts";
import { unaryHandler } from "./unary.ts";

export interface WatchMapRequest {
  readonly namespace: string;
  readonly key: Uint8Array;
  readonly known?: DataValueMessage | null;
}

export function dataServiceHandlers(
  engine: GrpcEngine & { readonly data: DataServiceBackend },
  live: LongLivedCallRegistry,
  { clock, gates }: { readonly clock: SchedulerClock; readonly gates: ConnectionGates },
): UntypedServiceImplementation {
  const { data } = engine;
  const run = async (call: DataCall, values: readonly DataValue[]): Promise<DataReply> => {
    const { request } = call;
    const operation = findOperation(request.operation);
    const account = authenticateCaller(engine, call);
    const namespace = namespaceOfRequest(request, account);
    const mayBlock = operation.operation.rule.categories.includes("blocking");
    const blocking = mayBlock ? blockingCall(call, live) : undefined;
    const itemsMax = engine.commandItemsMax;
    const signal = blocking?.signal;
    const gate = mayBlock ? undefined : gates.of(call);
    const caller = { database: data, account, namespace, itemsMax, clock, signal, gate };
    const check = (): void => authorizeOperation(caller, operation.operation, values);
    const forget =
      blocking && onRevoked(permissionOfAccount(engine.users, account, check), blocking.abort);
    try {
      return encodeCallReply((await operation.run(caller, values)) as DataValue, clock);
    } finally {
      forget?.();
      blocking?.end();
    }
  };
  const start = (call: DataCall, values: readonly DataValue[]): Promise<DataReply> => {
    if (!isBulkWrite(call.request)) return run(call, values);
    return gates.startBulk(call, () => run(call, values));
  };
  const callHandler = (call: DataCall, callback: sendUnaryData<DataReply>) => {
    const serve = unaryHandler(async (request: DataRequest) => {
      if (!isLargeDataRequest(request)) {
        const values = request.arguments.map((each) => decodeDataValue(each));
        return start(call, values);
      }
      const decoded = runInSlices(decodeArguments(request), clock);
      return gates.of(call).after(decoded, (values) => start(call, values));
    });
    serve(call, callback);
  };
  return {
    Call: callHandler,
    Locate: locateShardHandler(engine),
    WatchMap: watchHandler(engine, live),
    Transact: transactHandler(engine, live, clock),
  };
}

type DataCall = ServerUnaryCall<DataRequest, DataValueMessage>;

/** Calls on events are never bulk writes, as in the other protocols. */
function isBulkWrite(request: DataRequest): boolean {
  if (writerKindOfRequest(sizeIfLarge(request)) !== "bulk") return false;
  return !request.operation.startsWith("events.") && isWriteRequest("Call", request);
}

/** Serves WatchMap. A watch ends when the key changes, the client cancels or the server stops. */
function watchHandler(
  engine: GrpcEngine & { readonly data: DataServiceBackend },
  live: LongLivedCallRegistry,
): handleUnaryCall<WatchMapRequest, object> {
  return (call, callback) => {
    const { key, known = null } = call.request;
    let namespace: string;
    try {
      const account = authenticateCaller(engine, call);
      namespace = namespaceOfRequest(call.request, account);
      authorizeOperation({ account, namespace }, orderedMapOperations.watch, [key]);
      // Comparing with a known value reveals the value, so it requires read permission.
      if (known !== null)
        authorizeOperation({ account, namespace }, orderedMapOperations.get, [key]);
    } catch (thrown) {
      callback(toGrpcStatus(thrown));
      return;
    }
    const { signal, end } = blockingCall(call, live);
    const { zmap } = engine.data.namespace(namespace);
    const changed = zmap.watch(key, { signal });
    // Read after the watch has begun, so no change falls between the two.
    const compared = async (): Promise<void> => {
      if (known === null || sameBytes(await zmap.get(key), known.bytes)) await changed;
    };
    Promise.race([changed, compared()])
      .then(
        () => callback(null, {}),
        (thrown: unknown) => callback(toGrpcStatus(thrown)),
      )
      .finally(end);
  };
}

/**
 * Returns a signal that aborts when the client cancels the call, the server stops or end() is
 * called.
 */
function blockingCall(call: NodeJS.EventEmitter, live: LongLivedCallRegistry) {
  const controller = new AbortController();
  const stop = (reason: string): void => controller.abort(new CronosError("UNAVAILABLE", reason));
  const forget = live.add(stop);
  if (live.draining) stop("Server is shutting down");
  const end = (): void => {
    forget();
    controller.abort(callEnded);
  };
  call.once("cancelled", end);
  return { signal: controller.signal, end, abort: (error: unknown) => controller.abort(error) };
}

const callEnded = new CronosError("CLOSED", "Call has ended or was cancelled");
