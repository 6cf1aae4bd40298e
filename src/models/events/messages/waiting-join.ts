/**
 * Recognizes the join of a batch whose children have not all ended.
 *
 * Its due time is not enough, because workflow runs and a program's own events may have the same.
 * So a join is stored with the varint field 102, which the proto file does not declare. Joins of
 * earlier releases lack that field, and are recognized by their tag.
 *
 * Field 103 has the number of the join's batch, because a cancelled join's id can be used again
 * while the children of its batch are still running.
 */
import { encodeVarintField } from "../../../base/protobuf.ts";
import type { EventList } from "./event-list.ts";
import { ProtobufFieldReader } from "./field-reader.ts";
import { readEventTag } from "./read-event-tag.ts";
import { RUN_EVENT_TAG, runEventKinds } from "./run-event-tag.ts";
import { INDEFINITE_DUE_TIME, readScheduleTime } from "./schedule-time.ts";

/** The tag with the batch's id. A join from events.startBatch() has it only if the caller sets it. */
export const JOIN_JOB_BATCH_ID_TAG = "cronos.batch";
const IS_JOIN = 102;
export const BATCH_NUMBER = 103;

const tagName = Buffer.from(JOIN_JOB_BATCH_ID_TAG);
const runTagName = Buffer.from(RUN_EVENT_TAG);
const reader = new ProtobufFieldReader();

/** Marks the list's only event. It has been validated, so the mark does not count toward its size. */
export function markListedJoin(list: EventList, batchNumber: number | undefined): void {
  const event = list.bytes.subarray(list.start[0], list.end[0]);
  const fields = [event, encodeVarintField(IS_JOIN, 1)];
  if (batchNumber !== undefined) fields.push(encodeVarintField(BATCH_NUMBER, batchNumber));
  list.scanEach([Buffer.concat(fields)]);
}

export function readJoinBatchNumber(
  bytes: Uint8Array,
  start: number,
  end: number,
): number | undefined {
  let number: number | undefined;
  reader.over(bytes, start, end);
  while (reader.next()) {
    if (reader.field === BATCH_NUMBER && reader.wireType === 0) number = reader.varint;
  }
  return number;
}

export function isWaitingJoin(bytes: Uint8Array, start: number, end: number): boolean {
  if (readScheduleTime(bytes, start, end) !== INDEFINITE_DUE_TIME) return false;
  reader.over(bytes, start, end);
  while (reader.next()) if (reader.field === IS_JOIN) return true;
  const event = bytes.subarray(start, end);
  if (readEventTag(event, tagName) === undefined) return false;
  // A run that has begun as a join keeps the tag while it waits for something else.
  return readEventTag(event, runTagName) !== runEventKinds.wake;
}
