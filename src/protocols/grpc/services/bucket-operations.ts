/** Validates and authorizes the BSON arguments of bucket calls (see bucket-call-executor.ts). */
import { asBuffer } from "../../../base/as-buffer.ts";
import { validateBsonDocument, validateBsonDocumentInSteps } from "../../../bson/read.ts";
import type { BucketCursorCall } from "../../../engine/documents/library/bucket-call-executor.ts";
import { bytesOf } from "../../../engine/keys/zmap-scope.ts";
import {
  decodePermissionArguments,
  documentOperations,
} from "../../../engine/operations/document-operations.ts";
import { authorizeOperation } from "../../../engine/operations/authorize.ts";
import type { OperationCaller } from "../../../engine/operations/authorize.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import type { SchedulerClock } from "../../../ports/scheduler.ts";
import type { DataCallArgumentReader } from "../messages/data-call-argument-reader.ts";

/** Smaller arguments are validated in about one time slice. */
const LARGE_ARGUMENTS_BYTES = 512 * 1024;

/** Returns a client's BSON document as a Buffer. Throws INVALID_ARGUMENT if it is malformed. */
export function validateBsonArguments(given: Uint8Array | string): Buffer {
  const bytes = bytesOf(given);
  const document = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  validateBsonDocument(document);
  return document;
}

/** Works like validateBsonArguments(), and returns a promise for large arguments. */
export function validateBsonArgumentsInSlices(
  given: Uint8Array | string,
  clock: SchedulerClock,
): Buffer | Promise<Buffer> {
  if (given.length < LARGE_ARGUMENTS_BYTES) return validateBsonArguments(given);
  const document = asBuffer(bytesOf(given));
  return runInSlices(validateBsonDocumentInSteps(document), clock).then(() => document);
}

/**
 * Returns the sequence that a bucket call names, if any (engine/documents/bucket-call-order.ts). The
 * prefix keeps it apart from the sequences of embedded clients.
 */
export function sequenceOfCall(args: DataCallArgumentReader): string | undefined {
  const sequence = args.optionalText(2);
  return sequence === undefined ? undefined : `remote ${sequence}`;
}

/**
 * Throws PERMISSION_DENIED unless the caller may use every bucket that the query reads or writes.
 */
export function authorizeBucketQuery(caller: OperationCaller, call: BucketCursorCall): void {
  const { bucket, operation } = call;
  authorizeOperation(
    { ...caller, bucket },
    documentOperations[operation],
    decodePermissionArguments(call),
  );
}
