/**
 * DataService: keys, ordered maps and namespaces for the library's remote client.
 */
import type {
  ServerUnaryCall,
  UntypedServiceImplementation,
  handleUnaryCall,
  sendUnaryData,
} from "@grpc/grpc-js";
import { CronosError } from "../../../base/errors.ts";
import { gate } from "../../../engine/operations/gate.ts";
import { mapOperations } from "../../../engine/operations/key-operations.ts";
import { sameBytes } from "../../../shard/read-refresh.ts";
import type { DataValue } from "../messages/data-values.ts";
import type { DataDatabase } from "./data-operations.ts";
import { findOperation, namespaceOf } from "./data-operations.ts";
import { decodeData, encodeData } from "../messages/data-values.ts";
import type { DataRequest, DataValueMessage } from "../messages/messages.ts";
import type { GrpcEngine } from "./grpc-engine.ts";
import { statusOf } from "../messages/grpc-status.ts";
import type { LiveCalls } from "./live-calls.ts";
import { callerOf } from "./namespace-handlers.ts";
import { transactHandler } from "./transact.ts";
import { unary } from "./unary.ts";

export interface WatchMapRequest {
  readonly namespace: string;
  readonly key: Uint8Array;
  readonly known?: DataValueMessage | null;
}

export function dataServiceHandlers(
  engine: GrpcEngine & { readonly data: DataDatabase },
  live: LiveCalls,
): UntypedServiceImplementation {
  const { data } = engine;
  return {
    Call: (call: DataCall, callback: sendUnaryData<DataValueMessage>) => {
      const serve = unary(async (request: DataRequest) => {
        const values = request.arguments.map((each) => decodeData(each));
        const operation = findOperation(request.operation);
        const account = callerOf(engine, call);
        const namespace = namespaceOf(request, account);
        const result = await operation.run({ database: data, account, namespace }, values);
        return encodeData(result as DataValue);
      });
      serve(call, callback);
    },
    WatchMap: watchHandler(engine, live),
    Transact: transactHandler(engine, live),
  };
}

type DataCall = ServerUnaryCall<DataRequest, DataValueMessage>;

/** A watch ends with a change, with the client, or with the server. */
function watchHandler(
  engine: GrpcEngine & { readonly data: DataDatabase },
  live: LiveCalls,
): handleUnaryCall<WatchMapRequest, object> {
  return (call, callback) => {
    const { key, known = null } = call.request;
    let namespace: string;
    try {
      const account = callerOf(engine, call);
      namespace = namespaceOf(call.request, account);
      gate({ account, namespace }, mapOperations.watch, [key]);
      // The comparison reveals the value.
      if (known !== null) gate({ account, namespace }, mapOperations.get, [key]);
    } catch (thrown) {
      callback(statusOf(thrown));
      return;
    }
    const end = new AbortController();
    const forget = live.add((reason) => end.abort(new CronosError("UNAVAILABLE", reason)));
    call.once("cancelled", () => end.abort(new CronosError("CLOSED", "Watch was cancelled")));
    const { zmap } = engine.data.namespace(namespace);
    const changed = zmap.watch(key, { signal: end.signal });
    // Read after the watch has begun, so no change falls between the two.
    const compared = async (): Promise<void> => {
      if (known === null || sameBytes(await zmap.get(key), known.bytes)) await changed;
    };
    Promise.race([changed, compared()])
      .then(
        () => callback(null, {}),
        (thrown: unknown) => callback(statusOf(thrown)),
      )
      .finally(() => {
        forget();
        end.abort(new CronosError("CLOSED", "Watch has ended"));
      });
  };
}
