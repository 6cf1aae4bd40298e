/**
 * The arguments of calls on documents, which are BSON: see documents/library/document-source.ts.
 */
import { checkDocument } from "../../../bson/read.ts";
import type { ReadingCall } from "../../../engine/documents/library/document-source.ts";
import { bytesOf } from "../../../engine/keys/zmap-scope.ts";
import {
  argumentsOfCall,
  documentOperations,
} from "../../../engine/operations/document-operations.ts";
import { gate } from "../../../engine/operations/gate.ts";
import type { Caller } from "../../../engine/operations/gate.ts";

/** A document in BSON from a client. Throws INVALID_ARGUMENT unless it is valid. */
export function checkedArguments(given: Uint8Array | string): Buffer {
  const bytes = bytesOf(given);
  const document = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  checkDocument(document);
  return document;
}

/** Throws PERMISSION_DENIED unless the caller may read, and write, all that the call does. */
export function gateRead(caller: Caller, call: ReadingCall): void {
  const { bucket, operation } = call;
  gate({ ...caller, bucket }, documentOperations[operation], argumentsOfCall(call));
}
