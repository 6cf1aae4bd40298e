/**
 * Encodes and detects Prometheus staleness markers: a NaN with a specific bit pattern that ends a
 * series. Markers are handled as bytes, because JavaScript may not preserve the bits of a NaN.
 */
import {
  encodeBytesField,
  varintSize,
  WIRE_TYPE_VARINT,
  writeVarint,
} from "../../../../base/protobuf.ts";

/** Field 1 of a Sample with the NaN 0x7ff0000000000002. */
const staleValue = Buffer.from([0x09, 0x02, 0, 0, 0, 0, 0, 0xf0, 0x7f]);
const samplesField = 2;
const timestampTag = (2 << 3) | WIRE_TYPE_VARINT;

/** Encodes a staleness marker at `timestamp` (Unix ms) as a sample field of a TimeSeries. */
export function encodeStaleMarker(timestamp: number): Buffer {
  const time = Buffer.alloc(1 + varintSize(timestamp));
  writeVarint(time, writeVarint(time, 0, timestampTag), timestamp);
  return encodeBytesField(samplesField, Buffer.concat([staleValue, time]));
}

/** Returns whether an encoded Sample is a staleness marker. */
export function isStaleMarker(bytes: Uint8Array): boolean {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).includes(staleValue);
}
