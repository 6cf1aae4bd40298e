/**
 * Calls on documents: the operations bucket.* of DataService. Their arguments are the name of the
 * bucket and a document in BSON, which engine/documents/library/document-source.ts describes.
 */
import { checkDocument, readField } from "../../../bson/read.ts";
import { callNames } from "../../../engine/documents/library/document-source.ts";
import type { CallName, ReadingCall } from "../../../engine/documents/library/document-source.ts";
import { bytesOf } from "../../../engine/keys/zmap-scope.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { gate } from "../../../engine/operations/gate.ts";
import type { Caller } from "../../../engine/operations/gate.ts";
import type { Arguments } from "../../../engine/operations/operation.ts";
import type { DataArguments } from "../messages/data-arguments.ts";
import type { DataOperation, DataScope } from "./data-operation.ts";

const onFirstKey = { keys: "first", namespaces: "the request's" } as const;

export const bucketOperations: Readonly<Record<string, DataOperation>> = Object.fromEntries(
  callNames.map((name) => {
    const run: DataOperation["run"] = (scope, args) => callBucket(name, scope, args);
    return [`bucket.${name}`, { ...documentOperations[name].rule, ...onFirstKey, run }] as const;
  }),
);

async function callBucket(
  operation: CallName,
  { database, namespace }: DataScope,
  args: DataArguments,
): Promise<Buffer | undefined> {
  const call = { bucket: args.text(0), operation, args: checkedArguments(args.bytes(1)) };
  return database.documentsIn(namespace).call(call);
}

/** A document in BSON from a client. Throws INVALID_ARGUMENT unless it is valid. */
export function checkedArguments(given: Uint8Array | string): Buffer {
  const bytes = bytesOf(given);
  const document = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  checkDocument(document);
  return document;
}

/** The arguments of a read, as far as its row looks at them. */
export function argumentsOfRead({ operation, args }: Omit<ReadingCall, "bucket">): Arguments {
  return operation === "aggregate" ? [readField(args, "pipeline")] : [];
}

/** Throws PERMISSION_DENIED unless the caller may read, and write, all that the call does. */
export function gateRead(caller: Caller, call: ReadingCall): void {
  const { bucket, operation } = call;
  gate({ ...caller, bucket }, documentOperations[operation], argumentsOfRead(call));
}
