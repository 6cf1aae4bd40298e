/**
 * The id of a stream entry: milliseconds and a sequence number, 64 bits each. It is kept as its 16
 * bytes in row keys, so ids compare as strings and only unusually large ones need BigInt.
 */
import { keyFromBytes, keyToBytes, encodeKeyU48, readKeyU48 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";

export type StreamId = Key;

export const STREAM_ID_BYTES = 16;
export const STREAM_ID_HALF_BYTES = 8;
export const lowestStreamIdHalf = "\0".repeat(STREAM_ID_HALF_BYTES);
export const highestStreamIdHalf = "\xff".repeat(STREAM_ID_HALF_BYTES);
export const lowestStreamId: StreamId = lowestStreamIdHalf + lowestStreamIdHalf;
export const highestStreamId: StreamId = highestStreamIdHalf + highestStreamIdHalf;

/** A range of stream ids that includes both `start` and `end`. */
export interface StreamIdRange {
  readonly start: StreamId;
  readonly end: StreamId;
  /** The maximum number of results, which may be Infinity. */
  readonly count: number;
  readonly reverse?: boolean;
}

export const fullStreamIdRange: StreamIdRange = {
  start: lowestStreamId,
  end: highestStreamId,
  count: Number.POSITIVE_INFINITY,
};

/** Encodes a number below 2^48 as the milliseconds or the sequence number of an id. */
export function encodeStreamIdHalf(value: number): Key {
  return `\0\0${encodeKeyU48(value)}`;
}

/**
 * Parses "ms-seq", or "ms" with the given sequence number. Returns undefined if the text is
 * invalid.
 */
export function parseStreamId(text: string, sequence = lowestStreamIdHalf): StreamId | undefined {
  const dash = text.indexOf("-");
  const first = parseStreamIdHalf(dash < 0 ? text : text.slice(0, dash));
  const second = dash < 0 ? sequence : parseStreamIdHalf(text.slice(dash + 1));
  return first === undefined || second === undefined ? undefined : first + second;
}

export function parseStreamIdHalf(text: string): Key | undefined {
  if (!/^\+?\d{1,127}$/.test(text)) return undefined;
  if (text.length <= 14) return encodeStreamIdHalf(Number(text));
  const value = BigInt(text);
  if (value !== BigInt.asUintN(64, value)) return undefined;
  const bytes = Buffer.allocUnsafe(STREAM_ID_HALF_BYTES);
  bytes.writeBigUInt64BE(value);
  return keyFromBytes(bytes);
}

export function formatStreamId(id: StreamId): string {
  return `${partAt(id, 0)}-${partAt(id, STREAM_ID_HALF_BYTES)}`;
}

/** Returns the next or the previous id; undefined if there is none. */
export function adjacentStreamId(id: StreamId, step: 1 | -1): StreamId | undefined {
  for (let at = STREAM_ID_BYTES - 1; at >= 0; at--) {
    const byte = id.charCodeAt(at) + step;
    if (byte < 0 || byte > 0xff) continue;
    const rest = (step === 1 ? lowestStreamId : highestStreamId).slice(at + 1);
    return id.slice(0, at) + String.fromCharCode(byte) + rest;
  }
  return undefined;
}

function partAt(id: StreamId, at: number): number | bigint {
  return id.startsWith("\0\0", at) ? readKeyU48(id, at + 2) : keyToBytes(id).readBigUInt64BE(at);
}
