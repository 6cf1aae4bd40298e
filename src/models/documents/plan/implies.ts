/** Whether a filter matches only documents that a partial index has. */
import { getOrCreate } from "../../../base/maps.ts";
import { compareValues } from "../../../bson/compare.ts";
import { classOfType } from "../../../bson/ordered-key.ts";
import { isDocument, typeOf } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import type { FilterNode } from "../../../mql/filter/filter-node.ts";
import { compileFilter } from "../../../mql/filter/compile-filter.ts";
import { conditionsOf } from "./conditions.ts";
import type { Condition, Conditions } from "./conditions.ts";
import { includesMissing, keyRangesOf } from "./key-ranges.ts";

const parsed = new WeakMap<BsonDocument, Conditions>();

/** Unsure is false: the index is not used then. */
export function implies(query: Conditions, partialFilter: BsonDocument): boolean {
  const partial = getOrCreate(parsed, partialFilter, () => {
    return conditionsOf(compileFilter(partialFilter, { now: 0 }).node);
  });
  if (!partial.areAll) return false;
  return partial.all.every((wanted) => query.all.some((given) => impliesOne(given, wanted)));
}

function impliesOne(given: Condition, wanted: Condition): boolean {
  if (given.path !== wanted.path) return false;
  const [a, b] = [given.node, wanted.node];
  if (b.kind === "exists") {
    if (a.kind === "exists") return true;
    const ranges = keyRangesOf(a);
    return ranges !== undefined && !includesMissing(ranges);
  }
  if (b.kind !== "compare") return false;
  if (a.kind === "in") {
    return a.regexes.length === 0 && a.values.every((value) => isIn(value, "eq", b));
  }
  return a.kind === "compare" && isIn(a.value, a.operator, b);
}

type Compare = Extract<FilterNode, { kind: "compare" }>;

/** Whether all values that are `operator` to `value` fulfil the wanted comparison. */
function isIn(value: BsonValue, operator: Compare["operator"], wanted: Compare): boolean {
  if (isDocument(value) || Array.isArray(value)) return false;
  if (classOfType(typeOf(value)) !== classOfType(typeOf(wanted.value))) return false;
  const order = compareValues(value, wanted.value);
  switch (wanted.operator) {
    case "eq":
      return operator === "eq" && order === 0;
    case "gt":
      return operator === "gt" ? order >= 0 : isFrom(operator) && order > 0;
    case "gte":
      return isFrom(operator) && order >= 0;
    case "lt":
      return operator === "lt" ? order <= 0 : isUntil(operator) && order < 0;
    case "lte":
      return isUntil(operator) && order <= 0;
  }
}

function isFrom(operator: Compare["operator"]): boolean {
  return operator === "eq" || operator === "gt" || operator === "gte";
}

function isUntil(operator: Compare["operator"]): boolean {
  return operator === "eq" || operator === "lt" || operator === "lte";
}
