/**
 * Hand-written encoders for the most frequent responses: PublishResponse, PublishBatchResponse,
 * PublishReceipt (a batch response plus request_id) and AckResponse. The field numbers come from
 * proto/cronos_db.proto. Zeros and empty strings are omitted, as in proto3.
 */
import type { CronosError } from "../../../base/errors.ts";
import { ProtobufWriter, encodeBytesField, encodeVarintField } from "../../../base/protobuf.ts";
import type { EncodedBatchReceipt } from "../../../engine/events/encoded-events.ts";
import type { BatchReceipt, PublishReceipt } from "../../../engine/events/events-api.ts";

/** The maximum size of a response's numeric fields: nine fields, each with a tag and ten bytes. */
const numbersBytesMax = 9 * 11;

const duplicateFields = Buffer.concat([
  encodeBytesField(2, "duplicate message_id"),
  encodeBytesField(6, "ALREADY_EXISTS"),
]);

/** Encodes the response for a valid event, which was either stored or rejected as a duplicate. */
export function encodePublishResponse(receipt: PublishReceipt): Buffer {
  const writer = new ProtobufWriter(numbersBytesMax + duplicateFields.length);
  if (receipt.duplicate) writer.raw(duplicateFields);
  else writer.number(1, 1);
  writer.number(3, receipt.offset);
  writer.number(4, receipt.partition);
  writer.number(5, receipt.at);
  if (receipt.replaced === undefined) return writer.message();
  return Buffer.concat([writer.message(), encodeBytesField(7, receipt.replaced)]);
}

/** Encodes the response for an invalid event. */
export function encodePublishFailure(error: Pick<CronosError, "code" | "message">): Buffer {
  return Buffer.concat([encodeBytesField(2, error.message), encodeBytesField(6, error.code)]);
}

/** Encodes a PublishEachResponse from a batch's per-event receipts and errors. */
export function encodePublishEachResponse({ receipts = [], errors }: EncodedBatchReceipt): Buffer {
  const results: Buffer[] = Array.from({ length: receipts.length + errors.length });
  for (const receipt of receipts) results[receipt.index] = encodePublishResponse(receipt);
  for (const error of errors) results[error.index] = encodePublishFailure(error);
  return encodeReceipts(results);
}

/** Encodes the response to a batch. `requestId` is set only in a PublishStream. */
export function encodeBatchResponse(receipt: BatchReceipt, requestId = 0): Buffer {
  const first = receipt.errors[0];
  const writer = new ProtobufWriter(numbersBytesMax);
  if (first === undefined) writer.number(1, 1);
  writer.number(3, receipt.published);
  writer.number(4, receipt.duplicates);
  writer.number(5, receipt.errors.length);
  writer.number(6, receipt.firstOffset);
  writer.number(7, receipt.lastOffset);
  writer.number(10, requestId);
  writer.number(11, receipt.replaced ?? 0);
  if (first === undefined) return writer.message();
  const errors = receipt.errors.map(({ index, message, code }) => {
    const fields = [
      encodeVarintField(1, index),
      encodeBytesField(2, message),
      encodeBytesField(3, code),
    ];
    return encodeBytesField(8, Buffer.concat(fields));
  });
  return Buffer.concat([
    encodeBytesField(2, first.message),
    writer.message(),
    ...errors,
    encodeBytesField(9, first.code),
  ]);
}

/** Wraps encoded receipts in a PublishStreamResponse or PublishEachResponse. */
export function encodeReceipts(receipts: readonly Buffer[]): Buffer {
  return Buffer.concat(receipts.map((receipt) => encodeBytesField(1, receipt)));
}

/** Encodes the response to a batch that was rejected as a whole. */
export function encodeBatchFailure(error: CronosError, requestId = 0): Buffer {
  return Buffer.concat([
    encodeBytesField(2, error.message),
    encodeVarintField(6, -1),
    encodeVarintField(7, -1),
    encodeBytesField(9, error.code),
    ...(requestId === 0 ? [] : [encodeVarintField(10, requestId)]),
    ...(error.retryAfterMs === undefined ? [] : [encodeVarintField(12, error.retryAfterMs)]),
  ]);
}

/** Encodes the response to an acknowledgement that was stored. */
export function encodeAckResponse(committedOffset: number): Buffer {
  const writer = new ProtobufWriter(numbersBytesMax);
  writer.number(1, 1);
  writer.number(3, committedOffset);
  return writer.message();
}

/** Encodes the response to a lease extension, with the lease's new duration. */
export function encodeExtendLeaseResponse(leaseMs: number): Buffer {
  const writer = new ProtobufWriter(numbersBytesMax);
  writer.number(1, 1);
  writer.number(5, leaseMs);
  return writer.message();
}

/** Encodes the response to an acknowledgement that names an unknown delivery or was not stored. */
export function encodeAckFailure(error: CronosError): Buffer {
  const fields = [encodeBytesField(2, error.message), encodeBytesField(4, error.code)];
  const isNotStored = error.code === "NOT_FOUND" && error.details["isSettled"] !== true;
  return Buffer.concat(isNotStored ? [...fields, encodeVarintField(6, 1)] : fields);
}
