/**
 * Reads the placement of a stored bucket definition without decoding the rest. The buckets of a
 * namespace usually have the same placement, so the last result is reused.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { findElement, readDocument } from "../../bson/read.ts";
import { decodePlacement } from "../../models/documents/placement.ts";
import type { BucketPlacement } from "../../models/documents/placement.ts";

const fieldName = Buffer.from("placement");

let last: { readonly bytes: Buffer; readonly placement: BucketPlacement } | undefined;

/** Returns undefined if there is no definition, or its bucket was never assigned to shards. */
export function readStoredPlacement(row: Uint8Array | undefined): BucketPlacement | undefined {
  const found = row && findElement(asBuffer(row), 0, fieldName);
  if (found === undefined) return undefined;
  if (last === undefined || last.bytes.compare(found.bytes, found.at, found.end) !== 0) {
    const bytes = Buffer.from(found.bytes.subarray(found.at, found.end));
    last = { bytes, placement: decodePlacement(readDocument(bytes)) };
  }
  return last.placement;
}
