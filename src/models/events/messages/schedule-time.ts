/**
 * Reads and changes the schedule time of an Event message (field 2, schedule_ts). Protobuf uses the
 * last value of a field, so an event is rescheduled by appending the field again. A later
 * reschedule replaces the appended field, so that the event does not keep growing.
 */
import { encodeVarintField } from "../../../base/protobuf.ts";
import { ProtobufFieldReader } from "./field-reader.ts";

export const SCHEDULE_TS = 2;

const reader = new ProtobufFieldReader();
/** The last encoded field, because many events usually get the same time. */
let appended = { at: 0, field: encodeVarintField(SCHEDULE_TS, 0) };

/** Returns the schedule time of the event in bytes[start … end), in Unix ms. */
export function readScheduleTime(bytes: Uint8Array, start: number, end: number): number {
  let at = 0;
  reader.over(bytes, start, end);
  while (reader.next()) {
    if (reader.field === SCHEDULE_TS && reader.wireType === 0) at = reader.varint;
  }
  return at;
}

/** Returns a copy of the event with a different schedule time. */
export function withScheduleTime(event: Uint8Array, at: number): Buffer {
  let times = 0;
  let lastField = 0;
  let lastStart = 0;
  let end = 0;
  reader.over(event, 0, event.length);
  while (reader.next()) {
    lastStart = end;
    end = reader.at;
    lastField = reader.field;
    if (reader.field === SCHEDULE_TS) times++;
  }
  const kept = lastField === SCHEDULE_TS && times > 1 ? lastStart : end;
  if (appended.at !== at) appended = { at, field: encodeVarintField(SCHEDULE_TS, at) };
  const copy = Buffer.allocUnsafe(kept + appended.field.length);
  copy.set(kept === event.length ? event : event.subarray(0, kept));
  copy.set(appended.field, kept);
  return copy;
}

/**
 * The placeholder due time (the last day of the year 9999) of an event that waits for something
 * other than the clock, such as the other events of its batch. This makes it an ordinary pending
 * event, which takes no memory and can be found, cancelled and rescheduled.
 */
export const INDEFINITE_DUE_TIME = Date.UTC(9999, 11, 31);
