/** Serves the streaming document rpcs of DataService: queries, aggregations and watches. */
import { once } from "node:events";
import { Metadata } from "@grpc/grpc-js";
import type { ServerWritableStream, UntypedServiceImplementation } from "@grpc/grpc-js";
import type {
  BucketCallExecutor,
  BucketCursorCall,
} from "../../../engine/documents/library/bucket-call-executor.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { authorizeOperation } from "../../../engine/operations/authorize.ts";
import { DataCallArgumentReader } from "../messages/data-call-argument-reader.ts";
import { decodeDataValue } from "../messages/data-values.ts";
import type { DataRequest } from "../messages/messages.ts";
import {
  validateBsonArguments,
  authorizeBucketQuery,
  sequenceOfCall,
} from "./bucket-operations.ts";
import type { DataServiceBackend } from "./data-operations.ts";
import { namespaceOfRequest } from "./data-operations.ts";
import type { GrpcEngine } from "./grpc-engine.ts";
import type { LongLivedCallRegistry } from "./long-lived-call-registry.ts";
import { authenticateCaller } from "./namespace-handlers.ts";
import { serveStream, streamResponses } from "./stream-responses.ts";
import type { CallGate } from "../../../engine/common/call-gate.ts";
import type { ConnectionGates } from "./connection-gates.ts";

type StreamCall = ServerWritableStream<DataRequest, object>;

export function documentHandlers(
  engine: GrpcEngine & { readonly data: DataServiceBackend },
  live: LongLivedCallRegistry,
  gates: ConnectionGates,
): UntypedServiceImplementation {
  const read = (operation: BucketCursorCall["operation"]) => (call: StreamCall) => {
    streamResponses(call, live, () =>
      documentResponses(engine, call, { operation, gate: gates.find(call) }),
    );
  };
  return {
    QueryDocuments: read("find"),
    AggregateDocuments: read("aggregate"),
    WatchDocuments: (call: StreamCall) => {
      serveStream(call, live, (stop) => writeChanges(engine, call, stop));
    },
  };
}

async function* documentResponses(
  engine: GrpcEngine & { readonly data: DataServiceBackend },
  call: StreamCall,
  {
    operation,
    gate,
  }: { readonly operation: BucketCursorCall["operation"]; readonly gate: CallGate | undefined },
): AsyncGenerator<object, undefined> {
  const account = authenticateCaller(engine, call);
  const namespace = namespaceOfRequest(call.request, account);
  const args = argumentsOf(call, operation);
  const cursorCall = {
    operation,
    bucket: args.text(0),
    args: validateBsonArguments(args.bytes(1)),
    sequence: sequenceOfCall(args),
  };
  const check = (): void => authorizeBucketQuery({ account, namespace }, cursorCall);
  check();
  let checked = account?.access;
  const batches = engine.data.documentsIn(namespace, gate).read(cursorCall);
  try {
    for (;;) {
      const { done, value } = await batches.next();
      if (done === true) return undefined;
      if (account?.access !== checked) check();
      checked = account?.access;
      yield { documents: value.documents };
      if (value.isLast) return undefined;
    }
  } finally {
    await batches.return?.();
  }
}

async function writeChanges(
  engine: GrpcEngine & { readonly data: DataServiceBackend },
  call: StreamCall,
  stop: AbortSignal,
): Promise<void> {
  const account = authenticateCaller(engine, call);
  const namespace = namespaceOfRequest(call.request, account);
  const args = argumentsOf(call, "watch");
  const bucket = args.text(0);
  authorizeOperation({ account, namespace, bucket }, documentOperations.watch);
  const source: BucketCallExecutor = engine.data.documentsIn(namespace);
  const batches = source.watch(bucket, args.optionalText(1));
  // End the iterator as soon as the client cancels, because the next change may be hours away.
  const end = (): void => void batches.return?.();
  stop.addEventListener("abort", end, { once: true });
  // Each batch has its own call, because a loop would keep its last batch in memory while it waits.
  const writeBatch = async (): Promise<boolean> => {
    const { done, value } = await batches.next();
    if (done === true || stop.aborted) return false;
    const hasCapacity = call.write({ token: value.token, documents: value.changes });
    if (!hasCapacity) await once(call, "drain", { signal: stop });
    return true;
  };
  try {
    call.sendMetadata(new Metadata());
    while (!stop.aborted && (await writeBatch()));
  } finally {
    end();
  }
}

function argumentsOf(call: StreamCall, operation: string): DataCallArgumentReader {
  const values = call.request.arguments.map((each) => decodeDataValue(each));
  return new DataCallArgumentReader(`bucket.${operation}`, values);
}
