/** A dumped payload ends with the RDB version u16 and a CRC-64 of all bytes before it. */
import { finishSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { KeyCommandError } from "../key-error.ts";
import { Crc64 } from "./crc64.ts";
import type { RdbOutput } from "./rdb-output.ts";

const FOOTER_BYTES = 10;
const CHECKSUM_BYTES = 8;
const STEP_BYTES = 64 * 1024;

export function appendDumpFooter(out: RdbOutput, version: number): Buffer {
  return finishSteps(appendDumpFooterInSteps(out, version));
}

export function* appendDumpFooterInSteps(out: RdbOutput, version: number): Steps<Buffer> {
  out.reserve(2).writeUInt16LE(version);
  return out.raw(yield* checksumInSteps(out.written)).written;
}

/**
 * Verifies and strips the footer. Its RDB version is ignored, because no version has changed the
 * encoding of an existing type.
 */
export function verifyAndStripDumpFooter(payload: Buffer): Buffer {
  return finishSteps(verifyAndStripDumpFooterInSteps(payload));
}

export function* verifyAndStripDumpFooterInSteps(payload: Buffer): Steps<Buffer> {
  const checksum = yield* checksumInSteps(payload.subarray(0, -CHECKSUM_BYTES));
  if (payload.length < FOOTER_BYTES || !checksum.equals(payload.subarray(-CHECKSUM_BYTES))) {
    throw new KeyCommandError("ERR DUMP payload version or checksum are wrong");
  }
  return payload.subarray(0, -FOOTER_BYTES);
}

export function crc64Checksum(bytes: Uint8Array): Buffer {
  return finishSteps(checksumInSteps(bytes));
}

function* checksumInSteps(bytes: Uint8Array): Steps<Buffer> {
  const crc = new Crc64();
  for (let at = 0; at < bytes.length; at += STEP_BYTES) {
    if (at > 0) yield;
    crc.add(bytes.subarray(at, at + STEP_BYTES));
  }
  return crc.bytes;
}
