/** Replaces a full scan of a capped bucket with a scan in insertion order. */
import type { PausableIterable } from "../../../mql/steps.ts";
import type { Bucket } from "../bucket.ts";
import { parseCappedLimits, idsInInsertionOrder } from "../capped.ts";
import { documentsByIdKeys } from "./scan.ts";
import type { ReadPlan, ScanContext } from "./scan.ts";

export interface CappedScanRequest {
  readonly bucket: Bucket;
  readonly read: ReadPlan;
  /** The name of an index, or "$natural". */
  readonly hint: string | undefined;
}

/**
 * Returns the documents in insertion order, or undefined if the plan's order applies. As in
 * MongoDB, a plan that uses an index, including the _id index, keeps the order of that index.
 */
export function tryCappedScan(
  { bucket, read, hint }: CappedScanRequest,
  scan: ScanContext,
): PausableIterable<Buffer> | undefined {
  if (read.kind !== "path" || read.path.rules !== undefined) return undefined;
  const isNatural = hint === undefined ? read.path.boundFields === 0 : hint === "$natural";
  if (!isNatural || parseCappedLimits(bucket.settings) === undefined) return undefined;
  return documentsByIdKeys(
    idsInInsertionOrder(scan.view, bucket.id, read.path.order === "reverse"),
    scan,
  );
}
