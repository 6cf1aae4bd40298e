/**
 * Hashes a document regardless of the order of its top-level fields, because servers move _id to
 * the front.
 */
import { createHash } from "node:crypto";
import { printExtendedJson } from "../../bson/extended-json.ts";
import type { BsonDocument } from "../../bson/types.ts";

const DIGITS = 16;

export function documentDigest(document: BsonDocument): string {
  const fields = [...document].toSorted(([a], [b]) => (a < b ? -1 : 1));
  const text = printExtendedJson(new Map(fields), { isCanonical: true });
  return createHash("sha256").update(text).digest("hex").slice(0, DIGITS);
}
