/** Identifies a database. All nodes of a cluster share the id, and a restored backup keeps it. */
import { createHash } from "node:crypto";
import { deliveryIdSecretKey } from "../../models/events/topics/rows.ts";
import type { ReadView } from "../../store/base-tree.ts";

const DIGITS = 12;

/**
 * Returns the id in hexadecimal, or undefined on a node that has no rows yet. The id is a hash of
 * the secret key for delivery ids, which every version generates randomly at a database's first
 * start.
 */
export function databaseId(view: ReadView): string | undefined {
  const key = view.get(deliveryIdSecretKey);
  return key && createHash("sha256").update(key).digest("hex").slice(0, DIGITS);
}
