/**
 * Ways to the documents that a filter matches: through an index, or through the documents in the
 * order of their _id, which is an index, too.
 *
 * Fields of an index are used from the first on: any number of single values, then one range. What
 * is found there is a superset; the filter is checked on the documents, unless `isCovered`.
 */
import { areEqual } from "../../../bson/compare.ts";
import { isArray, isDocument } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import type { Collation } from "../../../mql/collation.ts";
import type { FilterNode } from "../../../mql/filter/filter-node.ts";
import type { SortField } from "../../../mql/sort-order.ts";
import type { IndexRules } from "../bucket-rules.ts";
import type { IndexField } from "../bucket.ts";
import { FIELDS_BEGIN_BYTES, ID_BEGIN_BYTES } from "../rows.ts";
import type { RowRange } from "../rows.ts";
import type { Condition, Conditions } from "./conditions.ts";
import { implies } from "./implies.ts";
import { after, includesMissing, intersection, inverted, keyRangesOf } from "./key-ranges.ts";
import type { KeyRanges } from "./key-ranges.ts";

/** More ranges than this are not made: the last field is left out instead. */
const RANGES_MAX = 1_000;

export interface AccessPath {
  /** Undefined: the documents themselves. */
  readonly rules: IndexRules | undefined;
  /** Relative to where the entries of the index begin; in order. */
  readonly ranges: readonly RowRange[];
  /** Fields that the ranges say something about. */
  readonly boundFields: number;
  /** Of them, those with single values. */
  readonly pointFields: number;
  /** A document can have several entries in the ranges. */
  readonly hasDoubles: boolean;
  /** All documents in the ranges match: none has to be read to count them. */
  readonly isCovered: boolean;
  /** The entries are in the order that is wanted, or in the opposite one. */
  readonly order: "forward" | "reverse" | undefined;
}

const idFields: readonly IndexField[] = [{ path: "_id", isDescending: false, isMultikey: false }];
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

/** The way through the documents themselves. */
export function primaryPath(wanted: Wanted): AccessPath {
  return pathThrough(idFields, undefined, wanted);
}

/** The way through an index; undefined: it may lack documents that match. */
export function indexPath(rules: IndexRules, wanted: Wanted): AccessPath | undefined {
  const { index } = rules;
  if (index.state !== "ready" || index.isHidden) return undefined;
  const path = pathThrough(index.fields, rules, wanted);
  if (wanted.isHinted === true) return path;
  if (index.partialFilter !== undefined && !impliesPartial(index.partialFilter, wanted)) {
    return undefined;
  }
  return index.isSparse && !demandsValue(index.fields, wanted) ? undefined : path;
}

function impliesPartial(partial: BsonDocument, { conditions }: Wanted): boolean {
  return implies(conditions, partial);
}

/** Whether the filter matches only documents that have one of the fields. */
function demandsValue(fields: readonly IndexField[], wanted: Wanted): boolean {
  return wanted.conditions.all.some(({ path, node }) => {
    if (!fields.some((field) => field.path === path)) return false;
    if (node.kind === "exists") return true;
    const ranges = keyRangesOf(node);
    return ranges !== undefined && !includesMissing(ranges);
  });
}

function pathThrough(
  fields: readonly IndexField[],
  rules: IndexRules | undefined,
  wanted: Wanted,
): AccessPath {
  const bounds = boundsOf(fields, rules, wanted);
  let ranges: readonly RowRange[] = everything;
  let bound = 0;
  let points = 0;
  for (const [at, each] of bounds.entries()) {
    const own = fields[at]?.isDescending === true ? inverted(each.ranges) : each.ranges;
    const combined = combine(at === 0 ? [""] : ranges.map(({ start }) => start), own);
    if (combined === undefined) break;
    ranges = combined;
    bound++;
    if (!each.arePoints) break;
    points++;
  }
  const isMultikey = fields.some((field) => field.isMultikey);
  const { conditions } = wanted;
  const bytesMax = rules === undefined ? ID_BEGIN_BYTES : FIELDS_BEGIN_BYTES;
  const isCovered =
    conditions.areAll &&
    !hasLongKeys(rules, wanted) &&
    // Otherwise they become larger: see cut().
    ranges.every(({ start, end }) => start.length <= bytesMax && end.length <= bytesMax) &&
    bounds.length === bound &&
    conditions.all.every(({ path }) => fields.slice(0, bound).some((each) => each.path === path)) &&
    bounds.every(({ isExact }) => isExact);
  return {
    rules,
    ranges: ranges.map((range) => cut(range, bytesMax)),
    boundFields: bound,
    pointFields: points,
    hasDoubles: isMultikey,
    isCovered,
    order: orderOf(fields, rules, { wanted, points: ranges.length === 1 ? points : 0 }),
  };
}

function hasLongKeys(rules: IndexRules | undefined, { hasLongIds }: Wanted): boolean {
  return rules === undefined ? hasLongIds : rules.index.hasLongKeys;
}

/** For the first fields that have conditions: the ranges of each. */
function boundsOf(
  fields: readonly IndexField[],
  rules: IndexRules | undefined,
  { conditions, collation }: Wanted,
): readonly KeyRanges[] {
  const bounds: KeyRanges[] = [];
  let hasMultikey = false;
  for (const field of fields) {
    // Two conditions on arrays may hold for different elements, which have different entries.
    const isFree = !field.isMultikey || !hasMultikey;
    const own = conditions.all.filter(({ path }) => path === field.path);
    const collations = { own: rules?.collation, collation };
    const found = isFree ? fieldBounds(field, own, collations) : undefined;
    if (found === undefined) break;
    bounds.push(found);
    hasMultikey ||= field.isMultikey;
    if (!found.arePoints) break;
  }
  return bounds;
}

interface Collations {
  /** That of the index. */
  readonly own: Collation | undefined;
  /** That of the query. */
  readonly collation: Collation | undefined;
}

function fieldBounds(
  field: IndexField,
  conditions: readonly Condition[],
  { own, collation }: Collations,
): KeyRanges | undefined {
  const isSame = own === collation || areEqual(own?.options, collation?.options);
  if (field.isMultikey && /(?:^|\.)\d+(?:\.|$)/.test(field.path)) return undefined;
  let best: { readonly ranges: KeyRanges; readonly element: number | undefined } | undefined;
  let met = 0;
  for (const { node, element } of conditions) {
    if (!isSame && hasText(node)) continue;
    const ranges = keyRangesOf(node, isSame ? own : undefined);
    if (ranges === undefined) continue;
    const isSameValue = !field.isMultikey || (element !== undefined && element === best?.element);
    if (best === undefined || isSameValue) met++;
    if (best === undefined) best = { ranges, element };
    else if (isSameValue) best = { ranges: intersection(best.ranges, ranges), element };
    else if (ranges.arePoints && !best.ranges.arePoints) best = { ranges, element };
  }
  // One range for several conditions covers them all only where it is their intersection.
  if (best === undefined || met === conditions.length) return best?.ranges;
  return { ...best.ranges, isExact: false };
}

/** Whether a condition compares texts, in documents and arrays too: then the collation matters. */
function hasText(node: FilterNode): boolean {
  const isPlain = (value: BsonValue): boolean => {
    return typeof value !== "string" && !isArray(value) && !isDocument(value);
  };
  if (node.kind === "compare") return !isPlain(node.value);
  if (node.kind === "in") return node.regexes.length > 0 || !node.values.every(isPlain);
  return node.kind === "regex";
}

/** Every beginning with every range; undefined: these are too many. */
function combine(
  starts: readonly string[],
  ranges: readonly RowRange[],
): readonly RowRange[] | undefined {
  if (starts.length * ranges.length > RANGES_MAX) return undefined;
  return starts.flatMap((begin) => {
    return ranges.map(({ start, end }) => ({ start: begin + start, end: begin + end }));
  });
}

/** Long entries have only the beginning of their fields: the ranges must take them all. */
function cut({ start, end }: RowRange, bytesMax: number): RowRange {
  if (start.length <= bytesMax && end.length <= bytesMax) return { start, end };
  return {
    start: start.slice(0, bytesMax),
    end: end.length > bytesMax ? after(end.slice(0, bytesMax)) : end,
  };
}

/**
 * Whether the entries are in the order of the sort. Fields before with a single value are free.
 */
function orderOf(
  fields: readonly IndexField[],
  rules: IndexRules | undefined,
  { wanted, points }: { readonly wanted: Wanted; readonly points: number },
): AccessPath["order"] {
  const { sort, collation } = wanted;
  if (sort === undefined || sort.length === 0) return undefined;
  if (rules?.collation !== undefined || collation !== undefined) return undefined;
  if (hasLongKeys(rules, wanted)) return undefined;
  for (let from = 0; from <= points; from++) {
    const own = fields.slice(from, from + sort.length);
    if (own.length < sort.length || own.some(({ isMultikey }) => isMultikey)) continue;
    if (own.some(({ path }, at) => path !== sort[at]?.path)) continue;
    const turned = own.map(({ isDescending }, at) => isDescending !== sort[at]?.isDescending);
    if (turned.every((each) => !each)) return "forward";
    if (turned.every((each) => each)) return "reverse";
  }
  return undefined;
}

