/**
 * Encodes the results of DataService. A long list is serialized in time slices, and gRPC then
 * receives its bytes instead of a message. The field numbers come from proto/cronos_db.proto.
 */
import type { ServiceDefinition } from "@grpc/grpc-js";
import { encodeBytesField } from "../../../base/protobuf.ts";
import type { Steps } from "../../../base/steps.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import type { SchedulerClock } from "../../../ports/scheduler.ts";
import { encodeDataValue } from "./data-values.ts";
import type { DataValue } from "./data-values.ts";
import type { DataValueMessage } from "./messages.ts";
import { messageCodecByName } from "./proto-file.ts";

export type DataReply = DataValueMessage | Buffer;

const STEP_ITEMS = 256;

/** Encodes the response of Call. */
export function encodeCallReply(
  value: DataValue,
  clock: SchedulerClock,
): DataReply | Promise<DataReply> {
  return isLongList(value) ? runInSlices(serializeList(value), clock) : encodeDataValue(value);
}

/** Encodes a response of Transact, which is the record { value }, or { value, pins }. */
export function encodeTransactReply(
  value: DataValue,
  clock: SchedulerClock,
  pins?: DataValue,
): DataReply | Promise<DataReply> {
  if (!isLongList(value)) return encodeDataValue(pins === undefined ? { value } : { value, pins });
  return runInSlices(serializeList(value), clock).then((list) => {
    const entries = [recordEntry("value", list)];
    if (pins !== undefined)
      entries.push(
        recordEntry("pins", messageCodecByName("DataValue").serialize(encodeDataValue(pins))),
      );
    return encodeBytesField(7, Buffer.concat(entries));
  });
}

function recordEntry(name: string, value: Uint8Array): Buffer {
  return encodeBytesField(
    1,
    Buffer.concat([encodeBytesField(1, name), encodeBytesField(2, value)]),
  );
}

/** Lets the service's methods send responses that are already serialized. */
export function withSerializedReplies(service: ServiceDefinition): ServiceDefinition {
  const methods = Object.entries(service).map(([name, method]) => {
    const responseSerialize = (reply: unknown): Buffer =>
      Buffer.isBuffer(reply) ? reply : method.responseSerialize(reply);
    return [name, { ...method, responseSerialize }] as const;
  });
  return Object.fromEntries(methods);
}

function isLongList(value: DataValue): value is readonly DataValue[] {
  return Array.isArray(value) && value.length > STEP_ITEMS;
}

/** In protobuf, the concatenation of two lists is the list of all their items. */
function* serializeList(items: readonly DataValue[]): Steps<Buffer> {
  const { serialize } = messageCodecByName("DataList");
  const parts: Buffer[] = [];
  for (let at = 0; at < items.length; at += STEP_ITEMS) {
    parts.push(serialize({ values: items.slice(at, at + STEP_ITEMS).map(encodeDataValue) }));
    yield;
  }
  return encodeBytesField(6, Buffer.concat(parts));
}
