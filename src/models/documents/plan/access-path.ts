/**
 * Access paths: the entries of one index that can lead to the documents that a filter matches. The
 * documents themselves, in the order of their _id, are an index, too.
 *
 * Ranges of entries are made of the first fields: any number of single values, then one range.
 * Conditions on the other fields and on the _id are checked on each entry. What is found is a
 * superset; the filter is checked on the documents, unless `isCovered`.
 */
import type { Key } from "../../../base/key.ts";
import { countWork } from "../../../base/work-meter.ts";
import { areEqual } from "../../../bson/compare.ts";
import type { Collation } from "../../../mql/collation.ts";
import type { SortField } from "../../../mql/sort-order.ts";
import type { IndexRules } from "../bucket-rules.ts";
import type { IndexField } from "../bucket.ts";
import { FIELDS_BEGIN_BYTES, ID_BEGIN_BYTES } from "../rows.ts";
import type { RowRange } from "../rows.ts";
import type { Condition, Conditions } from "./conditions.ts";
import { directionOf, sortPartsOf } from "./entry-order.ts";
import type { Direction, SortPart } from "./entry-order.ts";
import { boundsOf, keyTestOf } from "./field-bounds.ts";
import type { FieldBounds, IndexBounds, TextRules } from "./field-bounds.ts";
import { implies } from "./implies.ts";
import { after, descending, includesMissing, joined, RANGE_WORK } from "./key-ranges.ts";

/** A field that would multiply the ranges beyond this is checked on the entries instead. */
const RANGES_MAX = 1_000;
/** Units of work for a path, beside its ranges. */
const PATH_WORK = 150;

/** A condition on one field of each entry. */
export interface EntryCheck {
  /** The position of the field. */
  readonly at: number;
  /** In the direction of the field. */
  readonly ranges: readonly RowRange[] | undefined;
  /** Takes the key in ascending form. */
  readonly test: ((key: Key) => boolean) | undefined;
}

export interface AccessPath {
  /** Undefined: the documents themselves. */
  readonly rules: IndexRules | undefined;
  /** What an entry consists of: the fields of the index, and the _id. */
  readonly fields: readonly IndexField[];
  /** Relative to where the entries of the index begin; in order. */
  readonly ranges: readonly RowRange[];
  /** In the order of their fields. */
  readonly checks: readonly EntryCheck[];
  /** Fields that the ranges say something about. */
  readonly boundFields: number;
  /** Of them, those with single values. */
  readonly pointFields: number;
  /** The conditions that the ranges come from, and those that are checked on the entries. */
  readonly bounding: readonly Condition[];
  readonly checked: readonly Condition[];
  /** A document can have several entries in the ranges. */
  readonly hasDoubles: boolean;
  /** All documents that it leads to match: none has to be read to count them. */
  readonly isCovered: boolean;
  /** Where an entry has the fields of the sort; undefined: it lacks some. */
  readonly sortParts: readonly SortPart[] | undefined;
  /** The direction in which the entries are in the order of the sort. */
  readonly order: Direction | undefined;
  /** The same for the entries of each single range. */
  readonly rangeOrder: Direction | undefined;
  /** The query has asked for this index. */
  readonly isHinted?: boolean;
}

const idField: IndexField = { path: "_id", isDescending: false, isMultikey: false };
const everything: readonly RowRange[] = [{ start: "", end: "\xff" }];

export interface Wanted {
  /** Some ids have a hash in place of an end: their order is not that of the values. */
  readonly hasLongIds: boolean;
  readonly conditions: Conditions;
  readonly sort: readonly SortField[] | undefined;
  readonly collation: Collation | undefined;
  /** An index was asked for: documents that it lacks are not found. */
  readonly isHinted?: boolean | undefined;
}

/** The path through the documents themselves. */
export function primaryPath(wanted: Wanted): AccessPath {
  return pathWithin([idBoundsOf(wanted)], undefined, wanted);
}

/** The paths through an index; none if it may lack documents that match. */
export function indexPaths(rules: IndexRules, wanted: Wanted): readonly AccessPath[] {
  if (!hasAllMatches(rules, wanted)) return [];
  const { fields, isSparse } = rules.index;
  const { conditions, collation, isHinted = false } = wanted;
  const text = textRulesOf(rules.collation, collation);
  const id = wanted.hasLongIds ? undefined : idBoundsOf(wanted);
  return boundsOf(fields, conditions.all, text)
    .filter((bounds) => isHinted || !isSparse || demandsValue(fields, bounds, conditions))
    .map((bounds) => pathWithin([...bounds, id], rules, wanted));
}

/** Whether queries may use an index, and its partial filter leaves out no document that matches. */
export function hasAllMatches(rules: IndexRules, wanted: Wanted): boolean {
  const { state, isHidden, partialFilter } = rules.index;
  if (state !== "ready" || isHidden) return false;
  if (wanted.isHinted === true || partialFilter === undefined) return true;
  return implies(wanted.conditions, partialFilter, textRulesOf(rules.collation, wanted.collation));
}

function idBoundsOf({ conditions, collation }: Wanted): FieldBounds | undefined {
  if (!conditions.all.some(({ path }) => path === "_id")) return undefined;
  return boundsOf([idField], conditions.all, textRulesOf(undefined, collation))[0]?.[0];
}

function textRulesOf(own: Collation | undefined, query: Collation | undefined): TextRules {
  const isSame = own === query || areEqual(own?.options, query?.options);
  return { collation: isSame ? own : undefined, skipsText: !isSame };
}

/** Whether the entries that are looked for have a value in some field, as a sparse index needs. */
function demandsValue(
  fields: readonly IndexField[],
  bounds: IndexBounds,
  { all }: Conditions,
): boolean {
  if (bounds.some((own) => own !== undefined && !includesMissing(own.keys))) return true;
  const isOneElement = fields.some(({ isMultikey }, at) => isMultikey && bounds[at] !== undefined);
  return fields.some(({ path, isMultikey }) => {
    if (isMultikey && isOneElement) return false;
    return all.some((each) => each.path === path && each.node.kind === "exists");
  });
}

function pathWithin(
  bounds: IndexBounds,
  rules: IndexRules | undefined,
  wanted: Wanted,
): AccessPath {
  const { conditions, sort, collation, hasLongIds } = wanted;
  countWork(PATH_WORK + conditions.all.length);
  const fields = rules === undefined ? [idField] : [...rules.index.fields, idField];
  const hasLongKeys = rules === undefined ? hasLongIds : rules.index.hasLongKeys;
  const bytesMax = rules === undefined ? ID_BEGIN_BYTES : FIELDS_BEGIN_BYTES;
  const usable = rules === undefined ? 1 : fields.length - 1;
  const { ranges, boundFields, pointFields } = rangesOf(fields.slice(0, usable), bounds);
  const isCut = ranges.some(({ start, end }) => start.length > bytesMax || end.length > bytesMax);
  const isCollated = rules?.collation !== undefined || collation !== undefined;
  // An entry with a hash in it cannot be taken apart.
  const { checks, checked } =
    hasLongKeys || rules === undefined
      ? { checks: [], checked: [] }
      : checksOf(fields, bounds, { from: boundFields, tested: isCollated ? [] : conditions.all });
  const bounding = bounds.slice(0, boundFields).flatMap((own) => own?.conditions ?? []);
  const isSortable = sort !== undefined && !isCollated && !hasLongKeys;
  const sortParts = isSortable
    ? sortPartsOf(hasLongIds ? fields.slice(0, usable) : fields, bounds, sort)
    : undefined;
  const isFixed = (at: number): boolean => {
    const keys = bounds[at]?.keys;
    return keys !== undefined && keys.arePoints && keys.ranges.length === 1;
  };
  return {
    rules,
    fields,
    ranges: isCut ? joined(ranges.map((range) => cut(range, bytesMax))) : ranges,
    checks,
    boundFields,
    pointFields: isCut ? 0 : pointFields,
    bounding,
    checked,
    hasDoubles: fields.some(({ isMultikey }) => isMultikey),
    isCovered: !hasLongKeys && !isCut && areExact(bounds, conditions),
    sortParts,
    order: sortParts && directionOf(sortParts, isFixed),
    rangeOrder: sortParts && directionOf(sortParts, (at) => at < pointFields || isFixed(at)),
  };
}

/** Whether the bounds say all that the filter says. */
function areExact(bounds: IndexBounds, { all, choices, areAll }: Conditions): boolean {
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
    const own = field.isDescending ? descending(keys) : keys.ranges;
    const count = ranges.length * own.length;
    if (count > Math.max(RANGES_MAX, ranges.length, own.length)) break;
    countWork(RANGE_WORK * count);
    ranges = boundFields++ === 0 ? own : combine(ranges, own);
    if (!keys.arePoints) return { ranges, boundFields, pointFields: boundFields - 1 };
  }
  return { ranges, boundFields, pointFields: boundFields };
}

/** Every single value followed by every range. */
function combine(points: readonly RowRange[], ranges: readonly RowRange[]): readonly RowRange[] {
  return points.flatMap(({ start: begin }) => {
    return ranges.map(({ start, end }) => ({ start: begin + start, end: begin + end }));
  });
}

/** Long entries have only the beginning of their fields: the ranges must take them all. */
function cut({ start, end }: RowRange, bytesMax: number): RowRange {
  return {
    start: start.slice(0, bytesMax),
    end: end.length > bytesMax ? after(end.slice(0, bytesMax)) : end,
  };
}

function checksOf(
  fields: readonly IndexField[],
  bounds: IndexBounds,
  { from, tested }: { readonly from: number; readonly tested: readonly Condition[] },
): Pick<AccessPath, "checks" | "checked"> {
  const checks: EntryCheck[] = [];
  const checked: Condition[] = [];
  for (const [at, { path, isDescending, isMultikey }] of fields.entries()) {
    const own = at < from ? undefined : bounds[at];
    const isTested = !isMultikey && at < fields.length - 1;
    const conditions = isTested ? tested.filter((each) => each.path === path) : [];
    const test = conditions.length === 0 ? undefined : keyTestOf(conditions);
    if (own === undefined && test === undefined) continue;
    const ranges = own && (isDescending ? descending(own.keys) : own.keys.ranges);
    checks.push({ at, ranges, test });
    checked.push(...(own?.conditions ?? conditions));
  }
  return { checks, checked };
}
