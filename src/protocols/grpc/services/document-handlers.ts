/** Serves the streaming document rpcs of DataService: queries, aggregations and watches. */
import { Metadata } from "@grpc/grpc-js";
import type { ServerWritableStream, UntypedServiceImplementation } from "@grpc/grpc-js";
import type {
  DocumentSource,
  BucketCursorCall,
} from "../../../engine/documents/library/document-source.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { authorizeOperation } from "../../../engine/operations/gate.ts";
import { DataArguments } from "../messages/data-arguments.ts";
import { decodeData } from "../messages/data-values.ts";
import type { DataRequest } from "../messages/messages.ts";
import { checkedArguments, gateRead } from "./bucket-operations.ts";
import type { DataDatabase } from "./data-operations.ts";
import { namespaceOf } from "./data-operations.ts";
import type { GrpcEngine } from "./grpc-engine.ts";
import type { LiveCalls } from "./live-calls.ts";
import { callerOf } from "./namespace-handlers.ts";
import { serveParts } from "./serve-parts.ts";

type StreamCall = ServerWritableStream<DataRequest, object>;

export function documentHandlers(
  engine: GrpcEngine & { readonly data: DataDatabase },
  live: LiveCalls,
): UntypedServiceImplementation {
  const read = (operation: BucketCursorCall["operation"]) => (call: StreamCall) => {
    serveParts(call, live, () => documentParts(engine, call, operation));
  };
  return {
    QueryDocuments: read("find"),
    AggregateDocuments: read("aggregate"),
    WatchDocuments: (call: StreamCall) => {
      serveParts(call, live, (stop) => changeParts(engine, call, stop));
    },
  };
}

async function* documentParts(
  engine: GrpcEngine & { readonly data: DataDatabase },
  call: StreamCall,
  operation: BucketCursorCall["operation"],
): AsyncGenerator<object, undefined> {
  const account = callerOf(engine, call);
  const namespace = namespaceOf(call.request, account);
  const args = argumentsOf(call, operation);
  const asked = { operation, bucket: args.text(0), args: checkedArguments(args.bytes(1)) };
  gateRead({ account, namespace }, asked);
  const batches = engine.data.documentsIn(namespace).read(asked);
  try {
    for (;;) {
      const { done, value } = await batches.next();
      if (done === true) return undefined;
      yield { documents: value.documents };
      if (value.isLast) return undefined;
    }
  } finally {
    await batches.return?.();
  }
}

async function* changeParts(
  engine: GrpcEngine & { readonly data: DataDatabase },
  call: StreamCall,
  stop: AbortSignal,
): AsyncGenerator<object, undefined> {
  const account = callerOf(engine, call);
  const namespace = namespaceOf(call.request, account);
  const args = argumentsOf(call, "watch");
  const bucket = args.text(0);
  authorizeOperation({ account, namespace, bucket }, documentOperations.watch);
  const source: DocumentSource = engine.data.documentsIn(namespace);
  const batches = source.watch(bucket, args.optionalText(1));
  // There may be no change for hours, but the client can cancel at any time.
  const end = (): void => void batches.return?.();
  stop.addEventListener("abort", end, { once: true });
  try {
    call.sendMetadata(new Metadata());
    while (!stop.aborted) {
      const { done, value } = await batches.next();
      if (done === true) return undefined;
      yield { token: value.token, documents: value.changes };
    }
    return undefined;
  } finally {
    end();
  }
}

function argumentsOf(call: StreamCall, operation: string): DataArguments {
  const values = call.request.arguments.map((each) => decodeData(each));
  return new DataArguments(`bucket.${operation}`, values);
}
