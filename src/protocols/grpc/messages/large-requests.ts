/**
 * Decodes the arguments of a large call on keys in steps. The decoder of gRPC leaves them encoded,
 * and the handler decodes them a few kilobytes at a time: in protobuf, any run of whole fields is a
 * message of the same type.
 */
import type { ServiceDefinition } from "@grpc/grpc-js";
import type { Steps } from "../../../base/steps.ts";
import { ProtobufFieldReader } from "../../../models/events/messages/field-reader.ts";
import { decodeDataValue, malformedDataValueError, NESTING_MAX, setField } from "./data-values.ts";
import type { DataValue } from "./data-values.ts";
import type { DataRequest, DataValueMessage } from "./messages.ts";
import { findRpcMethod, messageCodecByName } from "./proto-file.ts";

/** A smaller request is decoded within a time slice. */
const LARGE_REQUEST_BYTES = 32 * 1024;
const STEP_BYTES = 2 * 1024;
const FEW_ARGUMENTS_MAX = 256;

/** The field numbers in proto/cronos_db.proto. */
const ARGUMENTS = 3;
const LIST = 6;
const FIELDS = 7;
const LENGTH_DELIMITED = 2;

export interface LargeDataRequest extends DataRequest {
  /** The fields that hold the arguments. `arguments` is empty. */
  readonly encodedArguments: Buffer;
}

const largeSizes = new WeakMap<DataRequest, number>();

/** Returns the encoded size of a request, or 0 if it is below LARGE_REQUEST_BYTES. */
export function sizeIfLarge(request: DataRequest): number {
  return largeSizes.get(request) ?? 0;
}

export function isLargeDataRequest(request: DataRequest): request is LargeDataRequest {
  return "encodedArguments" in request;
}

/** Makes the rpcs that take a DataRequest return a LargeDataRequest where that is worthwhile. */
export function withLargeRequestsEncoded(service: ServiceDefinition): ServiceDefinition {
  const { requestDeserialize: decode } = findRpcMethod("DataService", "Call");
  const requestDeserialize = decodeDataRequest;
  const methods = Object.entries(service).map(([name, method]) => {
    return [
      name,
      method.requestDeserialize === decode ? { ...method, requestDeserialize } : method,
    ];
  });
  return Object.fromEntries(methods) as ServiceDefinition;
}

/** Decodes a DataRequest, or only its head if it is a LargeDataRequest. */
export function decodeDataRequest(bytes: Buffer): DataRequest {
  const request = decodeWholeOrHead(bytes);
  if (bytes.length >= LARGE_REQUEST_BYTES) largeSizes.set(request, bytes.length);
  return request;
}

function decodeWholeOrHead(bytes: Buffer): DataRequest {
  const { requestDeserialize: decode } = findRpcMethod("DataService", "Call");
  const at = bytes.length < LARGE_REQUEST_BYTES ? undefined : startOfArguments(bytes);
  const head = at === undefined ? undefined : (decode(bytes.subarray(0, at)) as DataRequest);
  if (head?.operation.startsWith("keys.") !== true) return decode(bytes) as DataRequest;
  const large: LargeDataRequest = { ...head, encodedArguments: bytes.subarray(at) };
  return large;
}

/** Returns undefined unless the arguments are the last fields, and there is a lot to decode. */
function startOfArguments(bytes: Buffer): number | undefined {
  const reader = new ProtobufFieldReader().over(bytes, 0, bytes.length);
  let start: number | undefined;
  let count = 0;
  let hasLargeCollection = false;
  for (let at = 0; reader.next(); at = reader.at) {
    if (reader.field === ARGUMENTS && reader.wireType === LENGTH_DELIMITED) {
      start ??= at;
      count++;
      hasLargeCollection ||= largeCollectionIn(bytes, reader) !== undefined;
    } else if (start !== undefined) return undefined;
  }
  return hasLargeCollection || count > FEW_ARGUMENTS_MAX ? start : undefined;
}

/** Throws INVALID_ARGUMENT if the arguments are malformed. */
export function decodeArguments({ encodedArguments }: LargeDataRequest): Steps<DataValue[]> {
  return decodeItems(encodedArguments, { type: "DataRequest", depth: 0 });
}

/** Decodes the repeated values of a DataRequest or a DataList. */
function* decodeItems(
  bytes: Buffer,
  { type, depth }: { readonly type: "DataRequest" | "DataList"; readonly depth: number },
): Steps<DataValue[]> {
  if (depth > NESTING_MAX)
    throw malformedDataValueError(`at most ${NESTING_MAX} levels of nesting`);
  const isRequest = type === "DataRequest";
  const items: DataValue[] = [];
  for (const part of partsOf(bytes)) {
    const field = new ProtobufFieldReader().over(part, 0, part.length);
    const isItem = field.next() && field.field === (isRequest ? ARGUMENTS : 1);
    const large = isItem && field.at === part.length ? largeCollectionIn(part, field) : undefined;
    if (large === undefined) {
      const messages = decodePart(type, part)[isRequest ? "arguments" : "values"];
      for (const each of messages as DataValueMessage[]) items.push(decodeDataValue(each, depth));
    } else if (large.isList) {
      items.push(yield* decodeItems(large.bytes, { type: "DataList", depth: depth + 1 }));
    } else items.push(yield* decodeFields(large.bytes, depth + 1));
    yield;
  }
  return items;
}

function* decodeFields(bytes: Buffer, depth: number): Steps<DataValue> {
  const fields = {};
  for (const part of partsOf(bytes)) {
    const messages = decodePart("DataFields", part)["values"] as Record<string, DataValueMessage>;
    for (const [name, each] of Object.entries(messages)) {
      setField(fields, name, decodeDataValue(each, depth));
    }
    yield;
  }
  return fields;
}

function decodePart(type: string, part: Buffer): Readonly<Record<string, unknown>> {
  try {
    return messageCodecByName(type).deserialize(part) as Record<string, unknown>;
  } catch {
    throw malformedDataValueError(`a ${type} in protobuf`);
  }
}

/** Divides a message into runs of whole fields. A large field is a part by itself. */
function* partsOf(bytes: Buffer): Iterable<Buffer> {
  const reader = new ProtobufFieldReader().over(bytes, 0, bytes.length);
  let start = 0;
  for (let at = 0; reader.next(); at = reader.at) {
    if (reader.at - start <= STEP_BYTES || at === start) continue;
    yield bytes.subarray(start, at);
    start = at;
  }
  if (start < bytes.length) yield bytes.subarray(start);
}

/** Returns the content of the DataValue in the reader's field, if it is a large list or record. */
function largeCollectionIn(bytes: Buffer, { wireType, start, end }: ProtobufFieldReader) {
  if (wireType !== LENGTH_DELIMITED || end - start <= STEP_BYTES) return undefined;
  const value = new ProtobufFieldReader().over(bytes, start, end);
  const isAlone = value.next() && value.at === end && value.wireType === LENGTH_DELIMITED;
  if (!isAlone || (value.field !== LIST && value.field !== FIELDS)) return undefined;
  return { isList: value.field === LIST, bytes: bytes.subarray(value.start, value.end) };
}
