/**
 * The id of a stream entry: milliseconds and a sequence number, 64 bits each. It is kept as its 16
 * bytes in row keys, so ids compare as strings and only unusually large ones need BigInt.
 */
import { keyFromBytes, keyToBytes, encodeKeyU48, readKeyU48 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";

export type StreamId = Key;

export const ID_BYTES = 16;
export const ID_PART_BYTES = 8;
export const lowestIdPart = "\0".repeat(ID_PART_BYTES);
export const highestIdPart = "\xff".repeat(ID_PART_BYTES);
export const lowestId: StreamId = lowestIdPart + lowestIdPart;
export const highestId: StreamId = highestIdPart + highestIdPart;

/** A range of stream ids that includes both `start` and `end`. */
export interface IdRange {
  readonly start: StreamId;
  readonly end: StreamId;
  /** The maximum number of results, which may be Infinity. */
  readonly count: number;
  readonly reverse?: boolean;
}

export const allIds: IdRange = { start: lowestId, end: highestId, count: Number.POSITIVE_INFINITY };

/** Encodes a number below 2^48 as the milliseconds or the sequence number of an id. */
export function encodeIdPart(value: number): Key {
  return `\0\0${encodeKeyU48(value)}`;
}

/**
 * Parses "ms-seq", or "ms" with the given sequence number. Returns undefined if the text is
 * invalid.
 */
export function parseId(text: string, sequence = lowestIdPart): StreamId | undefined {
  const dash = text.indexOf("-");
  const first = parseIdPart(dash < 0 ? text : text.slice(0, dash));
  const second = dash < 0 ? sequence : parseIdPart(text.slice(dash + 1));
  return first === undefined || second === undefined ? undefined : first + second;
}

export function parseIdPart(text: string): Key | undefined {
  if (!/^\+?\d{1,127}$/.test(text)) return undefined;
  if (text.length <= 14) return encodeIdPart(Number(text));
  const value = BigInt(text);
  if (value !== BigInt.asUintN(64, value)) return undefined;
  const bytes = Buffer.allocUnsafe(ID_PART_BYTES);
  bytes.writeBigUInt64BE(value);
  return keyFromBytes(bytes);
}

export function idText(id: StreamId): string {
  return `${partAt(id, 0)}-${partAt(id, ID_PART_BYTES)}`;
}

/** Returns the next or the previous id; undefined if there is none. */
export function adjacentId(id: StreamId, step: 1 | -1): StreamId | undefined {
  for (let at = ID_BYTES - 1; at >= 0; at--) {
    const byte = id.charCodeAt(at) + step;
    if (byte < 0 || byte > 0xff) continue;
    const rest = (step === 1 ? lowestId : highestId).slice(at + 1);
    return id.slice(0, at) + String.fromCharCode(byte) + rest;
  }
  return undefined;
}

function partAt(id: StreamId, at: number): number | bigint {
  return id.startsWith("\0\0", at) ? readKeyU48(id, at + 2) : keyToBytes(id).readBigUInt64BE(at);
}
