/**
 * Reads and changes the schedule time of an Event message (field 2, schedule_ts). Protobuf uses the
 * last value of a field, so an event is rescheduled by appending the field again. A later
 * reschedule replaces the appended field, so that the event does not keep growing.
 *
 * A fired event is rescheduled by publishing a copy. The copy ends with the appended field and then
 * its *origin*: the creation time of the first event (field 6, created_ts). Clients do not see it,
 * because a delivery appends that field again. A published created_ts is not taken for an origin,
 * because no encoder repeats the schedule time.
 */
import { encodeVarintField } from "../../../base/protobuf.ts";
import { ProtobufFieldReader } from "./field-reader.ts";

export const SCHEDULE_TS = 2;
const CREATED_TS = 6;

const reader = new ProtobufFieldReader();
/** The last encoded fields, because many events usually get the same times. */
let appended: { at: number; origin: number | undefined; fields: Uint8Array } = {
  at: 0,
  origin: undefined,
  fields: encodeVarintField(SCHEDULE_TS, 0),
};

/** Returns the schedule time of the event in bytes[start … end), in Unix ms. */
export function readScheduleTime(bytes: Uint8Array, start: number, end: number): number {
  let at = 0;
  reader.over(bytes, start, end);
  while (reader.next()) {
    if (reader.field === SCHEDULE_TS && reader.wireType === 0) at = reader.varint;
  }
  return at;
}

/** Returns the origin of the event in bytes[start … end), or undefined if it is not a copy. */
export function readOrigin(bytes: Uint8Array, start: number, end: number): number | undefined {
  return findAppendedFields(bytes, start, end).origin;
}

/**
 * Returns the event with a different schedule time. If it has fired, pass its `createdAt`, which
 * becomes the origin unless it has one.
 */
export function withScheduleTime(event: Uint8Array, at: number, createdAt?: number): Buffer {
  const { kept, origin = createdAt } = findAppendedFields(event, 0, event.length);
  if (appended.at !== at || appended.origin !== origin) {
    const time = encodeVarintField(SCHEDULE_TS, at);
    const fields =
      origin === undefined ? time : Buffer.concat([time, encodeVarintField(CREATED_TS, origin)]);
    appended = { at, origin, fields };
  }
  const copy = Buffer.allocUnsafe(kept + appended.fields.length);
  copy.set(kept === event.length ? event : event.subarray(0, kept));
  copy.set(appended.fields, kept);
  return copy;
}

/** `kept` is where the fields begin that a reschedule has appended, or else `end`. */
function findAppendedFields(bytes: Uint8Array, start: number, end: number) {
  let times = 0;
  let kept = end;
  let origin: number | undefined;
  reader.over(bytes, start, end);
  for (let fieldStart = start; reader.next(); fieldStart = reader.at) {
    const followsTime = kept < end && origin === undefined;
    origin = followsTime && reader.field === CREATED_TS ? reader.varint : undefined;
    if (reader.field === SCHEDULE_TS && ++times > 1) kept = fieldStart;
    else if (origin === undefined) kept = end;
  }
  return { kept, origin };
}

/**
 * The placeholder due time (the last day of the year 9999) of an event that waits for something
 * other than the clock, such as the other events of its batch. This makes it an ordinary pending
 * event, which takes no memory and can be found, cancelled and rescheduled.
 */
export const INDEFINITE_DUE_TIME = Date.UTC(9999, 11, 31);
