/**
 * Prometheus' staleness markers: the last sample of a series that has ended is a certain NaN. They
 * are read and written as bytes, because NaNs in JavaScript may lose what tells them apart.
 */
import { bytesField, varintSize, wireVarint, writeVarint } from "../../../../base/protobuf.ts";

/** Field 1 of a Sample with the NaN 0x7ff0000000000002. */
const staleValue = Buffer.from([0x09, 0x02, 0, 0, 0, 0, 0, 0xf0, 0x7f]);
const samplesField = 2;
const timestampTag = (2 << 3) | wireVarint;

/** A marker as a part of an encoded TimeSeries; `timestamp`: Unix ms. */
export function staleSample(timestamp: number): Buffer {
  const time = Buffer.alloc(1 + varintSize(timestamp));
  writeVarint(time, writeVarint(time, 0, timestampTag), timestamp);
  return bytesField(samplesField, Buffer.concat([staleValue, time]));
}

/** Whether an encoded Sample is a marker. */
export function holdsMarker(bytes: Uint8Array): boolean {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).includes(staleValue);
}
