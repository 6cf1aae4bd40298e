/**
 * Answers of the rpcs that are called most, encoded by hand: PublishResponse, PublishBatchResponse
 * (PublishReceipt is the same and a request_id) and AckResponse. Field numbers are those of
 * proto/cronos_db.proto; zeros and empty texts are left out, as proto3 does.
 */
import type { CronosError } from "../../../base/errors.ts";
import { ProtobufWriter, bytesField, varintField } from "../../../base/protobuf.ts";
import type { EncodedBatchReceipt } from "../../../engine/events/encoded-events.ts";
import type { BatchReceipt, PublishReceipt } from "../../../engine/events/events-api.ts";

/** The largest of these answers without texts: nine fields of a tag and ten bytes. */
const numbersBytesMax = 9 * 11;

const duplicateFields = Buffer.concat([
  bytesField(2, "duplicate message_id"),
  bytesField(6, "ALREADY_EXISTS"),
]);

/** The answer to a valid publish: stored, or rejected as a duplicate. */
export function encodePublishResponse(receipt: PublishReceipt): Buffer {
  const writer = new ProtobufWriter(numbersBytesMax + duplicateFields.length);
  if (receipt.duplicate) writer.raw(duplicateFields);
  else writer.number(1, 1);
  writer.number(3, receipt.offset);
  writer.number(4, receipt.partition);
  writer.number(5, receipt.at);
  if (receipt.replaced === undefined) return writer.message();
  return Buffer.concat([writer.message(), bytesField(7, receipt.replaced)]);
}

/** The answer to a publish with an invalid event. */
export function encodePublishFailure(error: Pick<CronosError, "code" | "message">): Buffer {
  return Buffer.concat([bytesField(2, error.message), bytesField(6, error.code)]);
}

/** A PublishEachResponse, from the outcome of a batch with receipts. */
export function encodeEachResponse({ receipts = [], errors }: EncodedBatchReceipt): Buffer {
  const results: Buffer[] = Array.from({ length: receipts.length + errors.length });
  for (const receipt of receipts) results[receipt.index] = encodePublishResponse(receipt);
  for (const error of errors) results[error.index] = encodePublishFailure(error);
  return encodeReceipts(results);
}

/** The answer to a batch; `requestId` only in a PublishStream. */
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
    const fields = [varintField(1, index), bytesField(2, message), bytesField(3, code)];
    return bytesField(8, Buffer.concat(fields));
  });
  return Buffer.concat([
    bytesField(2, first.message),
    writer.message(),
    ...errors,
    bytesField(9, first.code),
  ]);
}

/** A PublishStreamResponse or PublishEachResponse of receipts that are encoded already. */
export function encodeReceipts(receipts: readonly Buffer[]): Buffer {
  return Buffer.concat(receipts.map((receipt) => bytesField(1, receipt)));
}

/** The answer to a batch that was rejected as a whole. */
export function encodeBatchFailure(error: CronosError, requestId = 0): Buffer {
  return Buffer.concat([
    bytesField(2, error.message),
    varintField(6, -1),
    varintField(7, -1),
    bytesField(9, error.code),
    ...(requestId === 0 ? [] : [varintField(10, requestId)]),
    ...(error.retryAfterMs === undefined ? [] : [varintField(12, error.retryAfterMs)]),
  ]);
}

/** The answer to an acknowledgement that was stored. */
export function encodeAckResponse(committedOffset: number): Buffer {
  const writer = new ProtobufWriter(numbersBytesMax);
  writer.number(1, 1);
  writer.number(3, committedOffset);
  return writer.message();
}

/** The answer to an extension: for how long the handler has the delivery. */
export function encodeExtended(leaseMs: number): Buffer {
  const writer = new ProtobufWriter(numbersBytesMax);
  writer.number(1, 1);
  writer.number(5, leaseMs);
  return writer.message();
}

/** The answer to an acknowledgement of something unknown, or that could not be stored. */
export function encodeAckFailure(error: CronosError): Buffer {
  const fields = [bytesField(2, error.message), bytesField(4, error.code)];
  const isNotStored = error.code === "NOT_FOUND" && error.details["isSettled"] !== true;
  return Buffer.concat(isNotStored ? [...fields, varintField(6, 1)] : fields);
}
