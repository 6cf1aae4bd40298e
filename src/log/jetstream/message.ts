/**
 * Decodes and verifies the messages of a shard's stream. There are three kinds:
 *
 *   record   data: one record (../record.ts); header Cronosdb-Fence: the fence it was written under
 *   fence    data: a fence (fence.ts)
 *   filler   no data: fills the void sequences after a fence
 *
 * Every message is checked here, so other code sees only verified data.
 */
import { CronosError } from "../../base/errors.ts";
import { describeRecordChainMismatch, decodeRecord } from "../record.ts";
import type { DecodedRecord } from "../record.ts";
import { decodeFence } from "./fence.ts";
import type { WriterFence } from "./fence.ts";
import type { ShardStream, StreamMessage } from "./shard-stream.ts";

/**
 * A decoded record with its own stream sequence and that of its writer's takeover message (fence).
 */
export interface StreamRecord extends DecodedRecord {
  readonly sequence: number;
  readonly fence: number;
}

/** Returns a CORRUPTION error that names the stream and the sequence. */
export function streamCorruptionError(
  stream: string,
  sequence: number,
  problem: string,
): CronosError {
  return new CronosError(
    "CORRUPTION",
    `Stream ${stream} is corrupt at sequence ${sequence}: ${problem}`,
    { details: { stream, sequence } },
  );
}

/** Decodes a message as a record. Throws CORRUPTION if it is not a valid record. */
export function decodeRecordMessage(stream: ShardStream, message: StreamMessage): StreamRecord {
  const { sequence, fence, data } = message;
  if (fence === 0) throw streamCorruptionError(stream.name, sequence, "a record was expected");
  const decoded = decodeRecord(data, 0, data.length);
  if (decoded.kind !== "record") {
    const problem = decoded.kind === "bad" ? decoded.problem : `record is ${decoded.kind}`;
    throw streamCorruptionError(stream.name, sequence, problem);
  }
  if (decoded.byteLength !== data.length) {
    const problem = `record of ${decoded.byteLength} bytes in ${data.length} bytes of data`;
    throw streamCorruptionError(stream.name, sequence, problem);
  }
  return { ...decoded, sequence, fence };
}

/** Returns the reason why `record` cannot follow `before`, or undefined if it can. */
export function findRecordChainError(
  record: StreamRecord,
  before: StreamRecord,
): string | undefined {
  return describeRecordChainMismatch(record, { index: before.record.index, crc: before.crc });
}

/**
 * Returns whether the message looks like a writer's takeover message (fence). decodeFenceMessage()
 * verifies it.
 */
export function isFenceMessage(message: StreamMessage): boolean {
  return message.fence === 0 && message.data.length > 0;
}

/**
 * Decodes a writer's takeover message (fence). Throws CORRUPTION if the message is not a valid one.
 */
export function decodeFenceMessage(stream: ShardStream, message: StreamMessage): WriterFence {
  const fence = isFenceMessage(message) ? decodeFence(message.data) : undefined;
  if (fence === undefined || fence.sequence !== message.sequence) {
    throw streamCorruptionError(stream.name, message.sequence, "a fence was expected");
  }
  return fence;
}
