/** Access paths through text and geo indexes, for $text, $geoWithin and $geoIntersects. */
import type { CompiledIndexRules } from "../bucket-rules.ts";
import type { SearchConditions } from "../search/entry-groups.ts";
import { indexHasAllMatches } from "./access-path.ts";
import type { AccessPath, QueryRequirements } from "./access-path.ts";

export function textAndGeoAccessPaths(
  indexes: readonly CompiledIndexRules[],
  wanted: QueryRequirements,
): readonly AccessPath[] {
  if (wanted.conditions.searches.length === 0) return [];
  const conditions = searchConditionsOf(wanted);
  return indexes.flatMap((rules) => {
    const ranges = indexHasAllMatches(rules, wanted)
      ? rules.search?.rangesFor(conditions)
      : undefined;
    if (ranges === undefined) return [];
    return {
      rules,
      fields: [],
      ranges,
      checks: [],
      boundFields: 1,
      pointFields: 0,
      bounding: [],
      checked: [],
      hasDoubles: true,
      isCovered: false,
      sortParts: undefined,
      order: undefined,
      rangeOrder: undefined,
    };
  });
}

export function searchConditionsOf({ conditions, collation }: QueryRequirements): SearchConditions {
  const outer = conditions.all.filter(({ element }) => element === undefined);
  const conjuncts = [...conditions.searches, ...outer.map(({ node }) => node)];
  return { conjuncts, hasCollation: collation !== undefined };
}
