/** Fills in the default options of a collation, because MongoDB always reports all options. */
import type { BsonDocument, BsonValue } from "../bson/types.ts";

const defaults: readonly (readonly [string, BsonValue])[] = [
  ["caseLevel", false],
  ["caseFirst", "off"],
  ["strength", 3],
  ["numericOrdering", false],
  ["alternate", "non-ignorable"],
  ["maxVariable", "punct"],
  ["normalization", false],
  ["backwards", false],
  ["version", "57.1"],
];

export function withCollationDefaults(
  collation: BsonDocument | undefined,
): BsonDocument | undefined {
  const locale = collation?.get("locale");
  // The locale "simple" is the same as having no collation.
  if (collation === undefined || locale === undefined || locale === "simple") return undefined;
  return new Map([["locale", locale], ...defaults, ...collation]);
}
