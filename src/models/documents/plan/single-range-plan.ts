/**
 * A fast path for queries that one index range answers: an equality or a range on one field, either
 * unsorted or sorted by that field. No filter is compiled and no plans are compared. For any other
 * query, trySingleRangePlan() returns undefined and choose-plan.ts takes over.
 *
 * All documents in the range match, and each has one entry there. The index and the direction must
 * be the planner's, ties included, because it serves the later pages of the same query.
 */
import type { Key } from "../../../base/key.ts";
import { encodeOrderedKey } from "../../../bson/ordered-key.ts";
import { BsonDate, isDocument, ObjectId } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import type { CompareOperator, FilterNode } from "../../../mql/filter/filter-node.ts";
import { compiledRulesOfBucket } from "../bucket-rules.ts";
import type { Bucket, Index } from "../bucket.ts";
import {
  documentRowPrefix,
  indexEntryPrefix,
  INDEX_KEY_KEPT_PREFIX_BYTES,
  ID_KEY_KEPT_PREFIX_BYTES,
} from "../rows.ts";
import type { RowRange } from "../rows.ts";
import {
  prefixEnd,
  intersectKeyRanges,
  invertRangeKeyEncoding,
  keyRangesOf,
} from "./key-ranges.ts";
import type { KeyRanges } from "./key-ranges.ts";

export interface SingleRangePlanRequest {
  readonly filter?: BsonDocument | undefined;
  readonly sort?: BsonDocument | undefined;
  readonly hint?: string | BsonDocument | undefined;
}

export interface SingleRangePlan {
  /** The index to scan, or undefined if the range covers document rows. */
  readonly index: Index | undefined;
  readonly start: Key;
  readonly end: Key;
  readonly isReversed: boolean;
  /** Whether the range has at most one row. Without an index, `start` is that row's key. */
  readonly isOne?: boolean;
}

export function trySingleRangePlan(
  bucket: Bucket,
  request: SingleRangePlanRequest,
): SingleRangePlan | undefined {
  const { filter, sort, hint } = request;
  const sorted = sort === undefined || sort.size === 0 ? undefined : onlyField(sort);
  if (sorted === null || bucket.settings.collation !== undefined) return undefined;
  const filterField = filter === undefined || filter.size === 0 ? undefined : onlyField(filter);
  if (filterField === null) return undefined;
  const path = filterField?.[0] ?? sorted?.[0];
  if (path === undefined || path.startsWith("$")) return undefined;
  if (sorted !== undefined && sorted[0] !== path) return undefined;
  const direction = sorted === undefined ? 1 : sorted[1];
  if (direction !== 1 && direction !== -1) return undefined;
  const isForward = direction === 1;
  if (path === "_id")
    return hint === undefined ? byId(bucket, filterField?.[1], isForward) : undefined;
  const index = compiledRulesOfBucket(bucket).plainIndexOn(path);
  if (index === undefined || (hint !== undefined && hint !== index.name)) return undefined;
  const head = indexEntryPrefix(index.id);
  const isOrdered = sorted !== undefined && !isSingleValue(filterField?.[1]);
  const isReversed = isOrdered && isForward === (index.fields[0]?.isDescending ?? false);
  const indexScan = { index, isReversed };
  if (filterField === undefined) {
    return index.isSparse ? undefined : { ...indexScan, start: head, end: prefixEnd(head) };
  }
  const range = rangeIn(filterField[1], INDEX_KEY_KEPT_PREFIX_BYTES);
  if (range === undefined) return undefined;
  const [own = range] =
    index.fields[0]?.isDescending === true ? invertRangeKeyEncoding([range]) : [range];
  return { ...indexScan, start: head + own.start, end: head + own.end };
}

/**
 * Returns a plan for each indexed equality in the filter. The caller must still check the filter on
 * the candidates. Returns no plans if the filter has expressions or a text or geo search.
 */
export function plansForIndexedEqualities(
  bucket: Bucket,
  filter: FilterNode,
): readonly SingleRangePlan[] {
  const plans: SingleRangePlan[] = [];
  const add = (node: FilterNode): boolean => {
    if (node.kind === "and") return node.filters.every(add);
    if (node.kind !== "compare" || node.operator !== "eq" || !isPlain(node.value)) {
      return isSimple(node);
    }
    const { path, value } = node;
    const plan = path === "_id" ? byId(bucket, value, true) : byValue(bucket, path, value);
    if (plan?.isOne === true) plans.unshift(plan);
    else if (plan !== undefined) plans.push(plan);
    return true;
  };
  return add(filter) ? plans : [];
}

function isSimple(node: FilterNode): boolean {
  if ("filters" in node) return node.filters.every(isSimple);
  return "filter" in node ? isSimple(node.filter) : "path" in node && node.kind !== "geo";
}

function byValue(bucket: Bucket, path: string, value: BsonValue): SingleRangePlan | undefined {
  const index = compiledRulesOfBucket(bucket).plainIndexOn(path);
  const range = index && rangeIn(value, INDEX_KEY_KEPT_PREFIX_BYTES);
  if (index === undefined || range === undefined) return undefined;
  const [own = range] =
    index.fields[0]?.isDescending === true ? invertRangeKeyEncoding([range]) : [range];
  const head = indexEntryPrefix(index.id);
  const isOne = index.isUnique && index.fields.length === 1 && index.error === undefined;
  return { index, isReversed: false, start: head + own.start, end: head + own.end, isOne };
}

/** Returns the document's only field, or null unless it has exactly one. */
function onlyField(document: BsonDocument): readonly [string, BsonValue] | null {
  if (document.size !== 1) return null;
  const [first] = document;
  return first ?? null;
}

function byId(
  bucket: Bucket,
  condition: BsonValue | undefined,
  isForward: boolean,
): SingleRangePlan | undefined {
  if (bucket.hasLongIds) return undefined;
  const head = documentRowPrefix(bucket.id);
  const indexScan = { index: undefined, isReversed: !isForward };
  if (condition === undefined) return { ...indexScan, start: head, end: prefixEnd(head) };
  const range = rangeIn(condition, ID_KEY_KEPT_PREFIX_BYTES);
  const isOne = isPlain(condition);
  return range && { ...indexScan, start: head + range.start, end: head + range.end, isOne };
}

/** Returns the key range that is exactly equivalent to the condition, if there is one. */
function rangeIn(condition: BsonValue, bytesMax: number): RowRange | undefined {
  if (isPlain(condition)) {
    const start = encodeOrderedKey(condition);
    return start.length > bytesMax ? undefined : { start, end: prefixEnd(start) };
  }
  if (!isDocument(condition)) return undefined;
  let all: KeyRanges | undefined;
  for (const [name, value] of condition) {
    const operator = operators.get(name);
    if (operator === undefined || !isPlain(value)) return undefined;
    const own = keyRangesOf({ kind: "compare", path: "", operator, value });
    if (own?.isExact !== true) return undefined;
    all = all === undefined ? own : intersectKeyRanges(all, own);
  }
  const [range] = all?.ranges ?? [];
  if (range === undefined || all?.ranges.length !== 1) return undefined;
  return range.start.length > bytesMax || range.end.length > bytesMax ? undefined : range;
}

/** Returns whether the condition allows one value only, so that a sort by its field does nothing. */
function isSingleValue(condition: BsonValue | undefined): boolean {
  return isDocument(condition) ? condition.has("$eq") : condition !== undefined;
}

const operators: ReadonlyMap<string, CompareOperator> = new Map([
  ["$eq", "eq"],
  ["$gt", "gt"],
  ["$gte", "gte"],
  ["$lt", "lt"],
  ["$lte", "lte"],
]);

/** Returns whether the value is a scalar that matches only equal values and has one index key. */
function isPlain(value: BsonValue): boolean {
  if (value instanceof ObjectId || value instanceof BsonDate) return true;
  const type = typeof value;
  return type === "string" || type === "number" || type === "bigint" || type === "boolean";
}
