/** Tells databases apart. All nodes of a cluster have the same id, and so has a restored backup. */
import { createHash } from "node:crypto";
import { deliveryKeyKey } from "../../models/events/topics/rows.ts";
import type { ReadView } from "../../store/base-tree.ts";

const DIGITS = 12;

/**
 * Hexadecimal; undefined on a node that has no rows yet. It is a digest of the key of delivery ids,
 * which each database has drawn at its first start, whatever version that was.
 */
export function databaseId(view: ReadView): string | undefined {
  const key = view.get(deliveryKeyKey);
  return key && createHash("sha256").update(key).digest("hex").slice(0, DIGITS);
}
