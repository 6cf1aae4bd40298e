/** A dumped payload ends with the RDB version u16 and a CRC-64 of all bytes before it. */
import { KeyCommandError } from "../key-error.ts";
import { Crc64 } from "./crc64.ts";
import type { RdbOutput } from "./rdb-output.ts";

const FOOTER_BYTES = 10;
const CHECKSUM_BYTES = 8;

export function appendDumpFooter(out: RdbOutput, version: number): Buffer {
  out.reserve(2).writeUInt16LE(version);
  return out.raw(crc64Checksum(out.written)).written;
}

/**
 * Verifies and strips the footer. Its RDB version is ignored, because no version has changed the
 * encoding of an existing type.
 */
export function verifyAndStripDumpFooter(payload: Buffer): Buffer {
  const checksum = crc64Checksum(payload.subarray(0, -CHECKSUM_BYTES));
  if (payload.length < FOOTER_BYTES || !checksum.equals(payload.subarray(-CHECKSUM_BYTES))) {
    throw new KeyCommandError("ERR DUMP payload version or checksum are wrong");
  }
  return payload.subarray(0, -FOOTER_BYTES);
}

export function crc64Checksum(bytes: Uint8Array): Buffer {
  const crc = new Crc64();
  crc.add(bytes);
  return crc.bytes;
}
