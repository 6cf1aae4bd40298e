/**
 * Defines the parts of the Prometheus remote write and read messages (prompb/remote.proto) that the
 * server uses. On the wire each message is a Snappy block; see snappy.ts. Two encoded bytes can
 * decode to an object of hundreds of bytes, so large messages are processed one series at a time.
 */
import protobuf from "protobufjs/light.js";
import { isError } from "../../../../base/any-realm.ts";
import { CronosError } from "../../../../base/errors.ts";
import { createMessageCodec } from "../../../message-codec.ts";

export interface Label {
  readonly name: string;
  readonly value: string;
}

export interface Sample {
  readonly value: number;
  /** The time of the sample in Unix ms. */
  readonly timestamp: number;
}

export interface TimeSeries {
  readonly labels: readonly Label[];
  readonly samples: readonly Sample[];
}

/** A label matcher. `type` selects the operator: 0 is =, 1 is !=, 2 is =~ and 3 is !~. */
export interface LabelMatcher extends Label {
  readonly type: number;
}

export interface RemoteReadQuery {
  readonly from: number;
  readonly to: number;
  readonly matchers: readonly LabelMatcher[];
}

const one = (type: string, id: number): object => ({ type, id });
const many = (type: string, id: number): object => ({ rule: "repeated", type, id });

const fieldsOfMessages = {
  Label: { name: one("string", 1), value: one("string", 2) },
  Sample: { value: one("double", 1), timestamp: one("int64", 2) },
  TimeSeries: { labels: many("Label", 1), samples: many("Sample", 2) },
  WriteRequest: { timeseries: many("TimeSeries", 1) },
  Matcher: { type: one("int32", 1), name: one("string", 2), value: one("string", 3) },
  Query: { from: one("int64", 1), to: one("int64", 2), matchers: many("Matcher", 3) },
  ReadRequest: { queries: many("Query", 1) },
  QueryResult: { timeseries: many("TimeSeries", 1) },
  ReadResponse: { results: many("QueryResult", 1) },
};

let loaded: protobuf.Root | undefined;

function typeOf(name: string): protobuf.Type {
  const types = Object.entries(fieldsOfMessages).map(([each, fields]) => [each, { fields }]);
  loaded ??= protobuf.Root.fromJSON({ nested: Object.fromEntries(types) });
  return loaded.lookupType(name);
}

export const timeSeriesCodec = codecOf<TimeSeries>("TimeSeries");
export const writeRequestCodec = codecOf<{ readonly timeseries: readonly TimeSeries[] }>(
  "WriteRequest",
);
export const readRequestCodec = codecOf<{ readonly queries: readonly RemoteReadQuery[] }>(
  "ReadRequest",
);
export const readResponseCodec = codecOf<{
  readonly results: readonly { readonly timeseries: readonly TimeSeries[] }[];
}>("ReadResponse");

interface Codec<T> {
  encode(message: T): Buffer;
  /** Throws INVALID_ARGUMENT if the bytes are not a valid message of this type. */
  decode(bytes: Uint8Array): T;
}

function codecOf<T extends object>(name: keyof typeof fieldsOfMessages): Codec<T> {
  const codec = createMessageCodec(() => typeOf(name));
  return {
    encode: codec.serialize,
    decode(bytes) {
      try {
        return codec.deserialize(bytes) as T;
      } catch (error) {
        const reason = isError(error) ? error.message : String(error);
        throw new CronosError("INVALID_ARGUMENT", `Body is not a Prometheus ${name}: ${reason}`);
      }
    },
  };
}
