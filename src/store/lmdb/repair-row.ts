/**
 * Uses the checksum to repair a row in which a single byte is wrong. row-codec.ts describes the
 * layout.
 */
import type { Key } from "../../base/key.ts";
import { findCorruptByte } from "../../base/corrupt-byte.ts";
import { rowChecksumBytes } from "./row-codec.ts";

export interface DamagedRow {
  readonly key: Key;
  /** The value and its checksum as they were found. */
  readonly stored: Buffer;
}

/**
 * Returns the original row, whose key may differ from the damaged one, or undefined if more than
 * one byte is wrong.
 */
export function repairRow({ key, stored }: DamagedRow): { key: Key; value: Buffer } | undefined {
  const length = stored.length - rowChecksumBytes;
  if (length < 0) return undefined;
  const bytes = Buffer.concat([stored.subarray(0, length), Buffer.from(key, "latin1")]);
  const wrong = findCorruptByte(bytes, stored.readUInt32LE(length));
  if (wrong === undefined) return undefined;
  if (wrong !== "checksum") bytes[wrong.at] = wrong.right;
  return { key: bytes.toString("latin1", length), value: bytes.subarray(0, length) };
}
