/**
 * Builds access paths. An access path describes which entries of one index can lead to documents
 * that match a filter. The documents themselves, in _id order, count as the primary index.
 *
 * The scanned ranges come from the leading fields: any number of equalities, then one range.
 * Conditions on the remaining fields and on the _id are checked on each entry. The result is a
 * superset of the matches, so the filter is checked on the documents unless `isCovered` is set.
 */
import type { Key } from "../../../base/key.ts";
import { countCpuWork } from "../../../base/work-meter.ts";
import { areEqual } from "../../../bson/compare.ts";
import type { Collation } from "../../../mql/collation.ts";
import type { SortField } from "../../../mql/sort-order.ts";
import type { Pausable } from "../../../mql/steps.ts";
import type { CompiledIndexRules } from "../bucket-rules.ts";
import type { IndexField } from "../bucket.ts";
import { INDEX_KEY_KEPT_PREFIX_BYTES, ID_KEY_KEPT_PREFIX_BYTES } from "../rows.ts";
import type { RowRange } from "../rows.ts";
import { commonConditionsOf } from "./common-conditions.ts";
import { collectFilterConditions } from "./conditions.ts";
import type { FieldPathCondition, FilterConditions } from "./conditions.ts";
import { scanDirectionForSort, locateSortFields } from "./entry-order.ts";
import type { ScanDirection, SortFieldPosition } from "./entry-order.ts";
import { indexBoundsOf, compileIndexKeyPredicate, prepareIndexBounds } from "./field-bounds.ts";
import type { FieldBounds, IndexBounds, CollationRules } from "./field-bounds.ts";
import { impliesPartialFilter } from "./implies.ts";
import {
  hasLongList,
  prefixEnd,
  toDescendingRanges,
  rangesIncludeMissingValue,
  mergeRanges,
  WORK_UNITS_PER_RANGE,
} from "./key-ranges.ts";

/**
 * The maximum number of key ranges to scan. A field whose condition would exceed it is checked on
 * each index entry instead.
 */
const RANGES_MAX = 1_000;
/** The planning cost of an access path in `cpuWorkMeter` units, excluding its ranges. */
export const PATH_WORK = 150;

/** A condition on one field of each entry. */
export interface IndexEntryFieldCheck {
  /** The position of the field in the index. */
  readonly at: number;
  /** The allowed key ranges, encoded in the field's sort direction. */
  readonly ranges: readonly RowRange[] | undefined;
  /** An additional predicate, which takes the field's key in ascending encoding. */
  readonly test: ((key: Key) => boolean) | undefined;
}

export interface AccessPath {
  /** The index to scan, or undefined to scan the documents in _id order. */
  readonly rules: CompiledIndexRules | undefined;
  /** The fields of an entry: the indexed fields followed by _id. */
  readonly fields: readonly IndexField[];
  /** The sorted key ranges to scan, without the index's row prefix. */
  readonly ranges: readonly RowRange[];
  /** The checks to run on each entry, sorted by field position. */
  readonly checks: readonly IndexEntryFieldCheck[];
  /** The number of leading fields that the ranges constrain. */
  readonly boundFields: number;
  /** The number of leading fields that are constrained to exact values. */
  readonly pointFields: number;
  /** The conditions that produced the ranges. `checked` has the conditions tested on entries. */
  readonly bounding: readonly FieldPathCondition[];
  readonly checked: readonly FieldPathCondition[];
  /** Whether one document can have several entries in the ranges. */
  readonly hasDoubles: boolean;
  /** Whether every document found is known to match, so that counting reads no documents. */
  readonly isCovered: boolean;
  /** The positions of the sort fields in an entry, or undefined if entries lack a sort field. */
  readonly sortParts: readonly SortFieldPosition[] | undefined;
  /** The scan direction that yields the entries in sort order, if there is one. */
  readonly order: ScanDirection | undefined;
  /** The scan direction that yields sort order within each individual range, if there is one. */
  readonly rangeOrder: ScanDirection | undefined;
  /** Whether the query requested this index with a hint. */
  readonly isHinted?: boolean;
}

const idField: IndexField = { path: "_id", isDescending: false, isMultikey: false };
const everything: readonly RowRange[] = [{ start: "", end: "\xff" }];

export interface QueryRequirements {
  /** Whether some id keys were truncated and end in a hash, so that they do not sort by value. */
  readonly hasLongIds: boolean;
  readonly conditions: FilterConditions;
  readonly sort: readonly SortField[] | undefined;
  readonly collation: Collation | undefined;
  /** Whether a hint forces the index, even if the index omits matching documents. */
  readonly isHinted?: boolean | undefined;
}

/** Returns the access path that scans the documents in _id order. */
export function idOrderAccessPath(wanted: QueryRequirements): AccessPath {
  return pathWithin([idBoundsOf(wanted)], undefined, wanted);
}

/** Returns the access paths through an index, or none if it may omit matching documents. */
export function indexAccessPaths(
  rules: CompiledIndexRules,
  wanted: QueryRequirements,
): readonly AccessPath[] {
  if (!indexHasAllMatches(rules, wanted)) return [];
  const { fields, isSparse } = rules.index;
  const { conditions, collation, isHinted = false } = wanted;
  const text = textRulesOf(rules.collation, collation);
  // An index that has _id as a field must not count its conditions twice and outrank the primary.
  const hasId = fields.some(({ path }) => path === "_id");
  const id = wanted.hasLongIds || hasId ? undefined : idBoundsOf(wanted);
  return indexBoundsOf(fields, conditions.all, text)
    .filter((bounds) => isHinted || !isSparse || demandsValue(fields, bounds, conditions))
    .map((bounds) => pathWithin([...bounds, id], rules, wanted));
}

/** Converts the long lists of a filter to key ranges in steps, so that planning it is quick. */
export function* prepareAccessPaths(
  indexes: readonly CompiledIndexRules[],
  { conditions, collation }: Pick<QueryRequirements, "conditions" | "collation">,
): Pausable<void> {
  const all = [...conditions.all, ...conditions.choices.flatMap(commonConditionsOf)];
  yield* prepareIndexBounds([idField], all, textRulesOf(undefined, collation));
  for (const rules of indexes) {
    const text = textRulesOf(rules.collation, collation);
    yield* prepareIndexBounds(rules.index.fields, all, text);
  }
  for (const { branches, element } of conditions.choices) {
    for (const branch of branches.filter(hasLongList)) {
      const own = collectFilterConditions(branch, { element });
      yield* prepareAccessPaths(indexes, { conditions: own, collation });
    }
  }
}

/** Returns whether the index is usable and its partial filter excludes no matching document. */
export function indexHasAllMatches(rules: CompiledIndexRules, wanted: QueryRequirements): boolean {
  const { state, isHidden, partialFilter } = rules.index;
  if (state !== "ready" || isHidden) return false;
  if (wanted.isHinted === true || partialFilter === undefined) return true;
  return impliesPartialFilter(
    wanted.conditions,
    partialFilter,
    textRulesOf(rules.collation, wanted.collation),
  );
}

function idBoundsOf({ conditions, collation }: QueryRequirements): FieldBounds | undefined {
  if (!conditions.all.some(({ path }) => path === "_id")) return undefined;
  return indexBoundsOf([idField], conditions.all, textRulesOf(undefined, collation))[0]?.[0];
}

function textRulesOf(own: Collation | undefined, query: Collation | undefined): CollationRules {
  const isSame = own === query || areEqual(own?.options, query?.options);
  return { collation: isSame ? own : undefined, skipsText: !isSame };
}

/** Returns whether the query requires some indexed field to exist, as a sparse index needs. */
function demandsValue(
  fields: readonly IndexField[],
  bounds: IndexBounds,
  { all }: FilterConditions,
): boolean {
  if (bounds.some((own) => own !== undefined && !rangesIncludeMissingValue(own.keys))) return true;
  const isOneElement = fields.some(({ isMultikey }, at) => isMultikey && bounds[at] !== undefined);
  return fields.some(({ path, isMultikey }) => {
    if (isMultikey && isOneElement) return false;
    return all.some((each) => each.path === path && each.node.kind === "exists");
  });
}

function pathWithin(
  bounds: IndexBounds,
  rules: CompiledIndexRules | undefined,
  wanted: QueryRequirements,
): AccessPath {
  const { conditions, sort, collation, hasLongIds } = wanted;
  countCpuWork(PATH_WORK + conditions.all.length);
  const fields = rules === undefined ? [idField] : [...rules.index.fields, idField];
  const hasLongKeys = rules === undefined ? hasLongIds : rules.index.hasLongKeys;
  const bytesMax = rules === undefined ? ID_KEY_KEPT_PREFIX_BYTES : INDEX_KEY_KEPT_PREFIX_BYTES;
  const usable = rules === undefined ? 1 : fields.length - 1;
  const { ranges, boundFields, pointFields } = rangesOf(fields.slice(0, usable), bounds);
  const isCut = ranges.some(({ start, end }) => start.length > bytesMax || end.length > bytesMax);
  const isCollated = rules?.collation !== undefined || collation !== undefined;
  // Use no per-entry checks if the index has truncated keys, because a key that ends in a hash
  // cannot be split into its fields.
  const { checks, checked } =
    hasLongKeys || rules === undefined
      ? { checks: [], checked: [] }
      : checksOf(fields, bounds, { from: boundFields, tested: isCollated ? [] : conditions.all });
  const bounding = bounds.slice(0, boundFields).flatMap((own) => own?.conditions ?? []);
  const isSortable = sort !== undefined && !isCollated && !hasLongKeys;
  const sortParts = isSortable
    ? locateSortFields(hasLongIds ? fields.slice(0, usable) : fields, bounds, sort)
    : undefined;
  const isFixed = (at: number): boolean => {
    const keys = bounds[at]?.keys;
    return keys !== undefined && keys.arePoints && keys.ranges.length === 1;
  };
  return {
    rules,
    fields,
    ranges: isCut ? mergeRanges(ranges.map((range) => cut(range, bytesMax))) : ranges,
    checks,
    boundFields,
    pointFields: isCut ? 0 : pointFields,
    bounding,
    checked,
    hasDoubles: fields.some(({ isMultikey }) => isMultikey),
    isCovered: !hasLongKeys && !isCut && areExact(bounds, conditions),
    sortParts,
    order: sortParts && scanDirectionForSort(sortParts, isFixed),
    rangeOrder:
      sortParts && scanDirectionForSort(sortParts, (at) => at < pointFields || isFixed(at)),
  };
}

/** Returns whether the bounds are equivalent to the whole filter. */
function areExact(bounds: IndexBounds, { all, choices, areAll }: FilterConditions): boolean {
  return (
    areAll &&
    choices.length === 0 &&
    all.every((condition) => {
      return bounds.some((own) => own?.keys.isExact === true && own.conditions.includes(condition));
    })
  );
}

function rangesOf(
  fields: readonly IndexField[],
  bounds: IndexBounds,
): Pick<AccessPath, "ranges" | "boundFields" | "pointFields"> {
  let ranges = everything;
  let boundFields = 0;
  for (const field of fields) {
    const keys = bounds[boundFields]?.keys;
    if (keys === undefined) break;
    const own = field.isDescending ? toDescendingRanges(keys) : keys.ranges;
    const count = ranges.length * own.length;
    if (count > Math.max(RANGES_MAX, ranges.length, own.length)) break;
    countCpuWork(WORK_UNITS_PER_RANGE * count);
    ranges = boundFields++ === 0 ? own : combine(ranges, own);
    if (!keys.arePoints) return { ranges, boundFields, pointFields: boundFields - 1 };
  }
  return { ranges, boundFields, pointFields: boundFields };
}

/** Returns the cross product of points and ranges, with each point as a prefix of each range. */
function combine(points: readonly RowRange[], ranges: readonly RowRange[]): readonly RowRange[] {
  return points.flatMap(({ start: begin }) => {
    return ranges.map(({ start, end }) => ({ start: begin + start, end: begin + end }));
  });
}

/** Widens a range to cover truncated keys, which keep only their first `bytesMax` bytes. */
function cut({ start, end }: RowRange, bytesMax: number): RowRange {
  return {
    start: start.slice(0, bytesMax),
    end: end.length > bytesMax ? prefixEnd(end.slice(0, bytesMax)) : end,
  };
}

function checksOf(
  fields: readonly IndexField[],
  bounds: IndexBounds,
  { from, tested }: { readonly from: number; readonly tested: readonly FieldPathCondition[] },
): Pick<AccessPath, "checks" | "checked"> {
  const checks: IndexEntryFieldCheck[] = [];
  const checked: FieldPathCondition[] = [];
  for (const [at, { path, isDescending, isMultikey }] of fields.entries()) {
    const own = at < from ? undefined : bounds[at];
    const isTested = !isMultikey && at < fields.length - 1;
    const conditions = isTested ? tested.filter((each) => each.path === path) : [];
    const test = conditions.length === 0 ? undefined : compileIndexKeyPredicate(conditions);
    if (own === undefined && test === undefined) continue;
    const ranges = own && (isDescending ? toDescendingRanges(own.keys) : own.keys.ranges);
    checks.push({ at, ranges, test });
    checked.push(...(own?.conditions ?? conditions));
  }
  return { checks, checked };
}
