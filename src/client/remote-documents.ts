/**
 * Implements db.bucket() over gRPC. Documents are read only as fast as the caller's loop consumes
 * them, and leaving the loop cancels the call. After a lost connection, a watch resumes from its
 * last change.
 */
import { CronosError, isCronosError } from "../base/errors.ts";
import type {
  BucketCall,
  BucketCallName,
  ChangeBatch,
  DocumentBatch,
  BucketCallExecutor,
  BucketCursorCall,
} from "../engine/documents/library/bucket-call-executor.ts";
import { sequenceOfClient } from "../engine/library/library-call-gate.ts";
import { isDocumentWriteCall } from "../engine/operations/document-operations.ts";
import { encodeDataValue } from "../protocols/grpc/messages/data-values.ts";
import type {
  DataValueMessage,
  DocumentsPartMessage,
} from "../protocols/grpc/messages/messages.ts";
import type { RpcClient } from "./rpc-client.ts";
import { createResumableStream } from "./resumable-stream.ts";
import { readField } from "../bson/read.ts";
import { wallTime } from "../ports/machine-time.ts";

/** A watch changes its route only this soon after a response, because an old token may have expired. */
const FRESH_TOKEN_MS = 60_000;

/** The open watches of a connection, which are ended when the connection closes. */
export type OpenChangeStreamSet = Set<{ return(): Promise<unknown>; reroute(): void }>;

export class RemoteDocumentSource implements BucketCallExecutor {
  readonly #calls: RpcClient;
  readonly #namespace: string;
  readonly #watches: OpenChangeStreamSet;

  constructor(calls: RpcClient, namespace: string, watches: OpenChangeStreamSet) {
    this.#calls = calls;
    this.#namespace = namespace;
    this.#watches = watches;
  }

  call({ bucket, operation, args }: BucketCall<BucketCallName>): Promise<Buffer | undefined> {
    const call = { bucket, operation, args, sequence: sequenceOfClient(this.#calls.clientId) };
    return callBucketOperation(this.#calls, this.#namespace, call);
  }

  read(call: BucketCursorCall): AsyncGenerator<DocumentBatch, undefined> {
    return this.#read(call, sequenceOfClient(this.#calls.clientId));
  }

  async *#read(
    { bucket, operation, args }: BucketCursorCall,
    sequence: string,
  ): AsyncGenerator<DocumentBatch, undefined> {
    const name = operation === "find" ? "QueryDocuments" : "AggregateDocuments";
    const request = requestOf(this.#namespace, bucket, args, sequence);
    const rpc = { service: "DataService", name } as const;
    const isRepeatable = !isDocumentWriteCall({ operation, args });
    for await (const part of this.#calls.responses(rpc, request, { isRepeatable })) {
      const { documents } = part as DocumentsPartMessage;
      yield { documents: documents.map(bufferOf), isLast: false };
    }
    return undefined;
  }

  watch(bucket: string, after: string | undefined): AsyncIterator<ChangeBatch, undefined> {
    const retries = this.#calls.retries();
    let token = after;
    const currentRoute = () => this.#calls.routeOf(["bucket", this.#namespace, bucket]);
    let route: object | undefined;
    let isEnding = false;
    let maySwitchUntil = 0;
    const watch = createResumableStream<ChangeBatch>({
      retries,
      open: () => {
        const request = requestOf(this.#namespace, bucket, token);
        route = currentRoute();
        const stream = this.#calls.read("DataService", "WatchDocuments", request);
        const parts = stream[Symbol.asyncIterator]();
        return { next: () => parts.next(), cancel: () => stream.cancel() };
      },
      decode: (part) => {
        const message = part as DocumentsPartMessage;
        retries.reset();
        token = message.token;
        const changes = message.documents.map(bufferOf);
        const last = changes.at(-1);
        // A call that resumed after a drop or a rename would not end.
        if (last !== undefined) isEnding = readField(last, "id") === undefined;
        maySwitchUntil = isEnding ? 0 : wallTime() + FRESH_TOKEN_MS;
        return { token, changes };
      },
      isOutdated: () => wallTime() < maySwitchUntil && (currentRoute() ?? route) !== route,
      canFallBack: (error) =>
        isCronosError(error, "UNAVAILABLE") && route !== undefined && currentRoute() !== route,
      onEnd: (): void => void this.#watches.delete(watch),
    });
    this.#watches.add(watch);
    return watch;
  }
}

/**
 * The transport of calls: a connection, where each call commits separately, or an open transaction.
 */
type Calls = Pick<RpcClient, "call">;

/** Runs a `bucket.*` operation through DataService.Call. */
export async function callBucketOperation(
  calls: Calls,
  namespace: string,
  { bucket, operation, args, sequence }: BucketCall<BucketCallName>,
): Promise<Buffer | undefined> {
  const request = { operation: `bucket.${operation}`, ...requestOf(namespace, bucket, args) };
  if (sequence !== undefined) request.arguments.push(encodeDataValue(sequence));
  const { bytes } = await calls.call<DataValueMessage>("DataService", "Call", request);
  return bytes === undefined ? undefined : bufferOf(bytes);
}

export function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

function requestOf(namespace: string, ...args: readonly (Buffer | string | undefined)[]) {
  return { namespace, arguments: args.map(encodeDataValue) };
}

/** Returns the document source of a remote transaction, which fetches one batch per request. */
export function createTransactionDocumentSource(
  calls: Calls,
  namespace: string,
): BucketCallExecutor {
  const ask = async (operation: string, ...args: (string | number | Buffer)[]) => {
    const request = { operation, namespace, arguments: args.map(encodeDataValue) };
    return calls.call<DataValueMessage>("DataService", "Call", request);
  };
  return {
    call: (call) => callBucketOperation(calls, namespace, call),
    read: async function* ({ bucket, operation, args }) {
      let answer = await ask(`bucket.${operation}`, bucket, args);
      let cursor: number | undefined;
      try {
        for (;;) {
          const { documents, cursor: next } = answer.fields?.values ?? {};
          cursor = next?.number;
          const found = documents?.list?.values ?? [];
          const isLast = cursor === undefined;
          yield { documents: found.map(({ bytes }) => bufferOf(bytes ?? nothing)), isLast };
          if (cursor === undefined) return undefined;
          answer = await ask("bucket.next", bucket, cursor);
        }
      } finally {
        if (cursor !== undefined) await ask("bucket.close", bucket, cursor);
      }
    },
    watch: () => {
      throw new CronosError("INVALID_ARGUMENT", "Buckets cannot be watched in a transaction");
    },
  };
}

const nothing = new Uint8Array(0);
