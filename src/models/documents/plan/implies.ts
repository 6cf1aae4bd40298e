/** Decides whether a partial index contains every document that a query can match. */
import { getOrCreate } from "../../../base/maps.ts";
import { areEqual, compareValues } from "../../../bson/compare.ts";
import { typeSortRankOf, typeSortRanks } from "../../../bson/ordered-key.ts";
import { bsonTypes, isDocument, bsonTypeOf } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import type { FilterNode } from "../../../mql/filter/filter-node.ts";
import { parseFilter } from "../../../mql/filter/parse-filter.ts";
import { collectFilterConditions } from "./conditions.ts";
import type { FieldPathCondition, FilterConditions } from "./conditions.ts";
import type { CollationRules } from "./field-bounds.ts";
import { rangesIncludeMissingValue, isCollationIndependent, keyRangesOf } from "./key-ranges.ts";

const parsed = new WeakMap<BsonDocument, FilterConditions>();

/** Returns true if the query provably implies the partial filter. If in doubt, it returns false. */
export function impliesPartialFilter(
  query: FilterConditions,
  partialFilter: BsonDocument,
  text: CollationRules,
): boolean {
  const partial = getOrCreate(parsed, partialFilter, () => {
    return collectFilterConditions(parseFilter(partialFilter));
  });
  return impliesAll(query, partial, text);
}

function impliesAll(
  query: FilterConditions,
  partial: FilterConditions,
  text: CollationRules,
): boolean {
  const isImplied = (wanted: FieldPathCondition): boolean => {
    return query.all.some(({ path, node }) => {
      return path === wanted.path && impliesNode(node, wanted.node, text);
    });
  };
  return (
    partial.areAll &&
    !partial.isImpossible &&
    partial.all.every(isImplied) &&
    partial.choices.every(({ branches }) => {
      return branches.some((branch) => impliesAll(query, collectFilterConditions(branch), text));
    })
  );
}

function impliesNode(given: FilterNode, wanted: FilterNode, text: CollationRules): boolean {
  const branches = branchesOf(given);
  if (branches !== undefined) return branches.every((each) => impliesNode(each, wanted, text));
  if (given.kind === "and" && given.filters.some((each) => impliesNode(each, wanted, text)))
    return true;
  const accepted = branchesOf(wanted);
  if (accepted !== undefined) return accepted.some((each) => impliesNode(given, each, text));
  if (wanted.kind === "exists") {
    const ranges = keyRangesOf(given, { isTopLevel: !wanted.path.includes(".") });
    return given.kind === "exists" || (ranges !== undefined && !rangesIncludeMissingValue(ranges));
  }
  if (wanted.kind === "type") return hasType(given, wanted.types);
  if (given.kind !== "compare" || wanted.kind !== "compare") return false;
  // Under a collation, the implication for strings is only proven if they are identical.
  const isEquality = given.operator === "eq" && wanted.operator === "eq";
  const isCollated = text.skipsText === true || (text.collation !== undefined && !isEquality);
  return (
    (!isCollated || isCollationIndependent(given.value)) &&
    isIn(given.value, given.operator, wanted)
  );
}

/** Returns the alternatives of an $or or $in, or undefined for other nodes. */
function branchesOf(node: FilterNode): readonly FilterNode[] | undefined {
  if (node.kind === "or") return node.filters;
  if (node.kind !== "in" || node.regexes.length > 0) return undefined;
  return node.values.map((value) => ({ kind: "compare", path: node.path, operator: "eq", value }));
}

/**
 * Returns whether `given` matches only values of these types. A comparison matches within a type
 * class, except that null also matches a missing value.
 */
function hasType(given: FilterNode, types: ReadonlySet<number>): boolean {
  if (given.kind === "type") return [...given.types].every((type) => types.has(type));
  if (given.kind !== "compare") return false;
  const typeClass = typeSortRankOf(bsonTypeOf(given.value));
  if (typeClass <= typeSortRanks.null || typeClass === typeSortRanks.maxKey) return false;
  return Object.values(bsonTypes).every((type) => {
    return typeSortRankOf(type) !== typeClass || types.has(type);
  });
}

type Compare = Extract<FilterNode, { kind: "compare" }>;

/** Returns whether `x <operator> value` implies that x satisfies the `wanted` comparison. */
function isIn(value: BsonValue, operator: Compare["operator"], wanted: Compare): boolean {
  if (isDocument(value) || Array.isArray(value)) return false;
  if (typeSortRankOf(bsonTypeOf(value)) !== typeSortRankOf(bsonTypeOf(wanted.value))) return false;
  const order = compareValues(value, wanted.value);
  // Return false if only one value is NaN. NaN sorts below all numbers, but no comparison with
  // another number matches it.
  if (order !== 0 && [value, wanted.value].some((each) => areEqual(each, Number.NaN))) return false;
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
