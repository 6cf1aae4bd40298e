/**
 * Ranges of keys of one field, as a condition in a filter allows them. The keys are those of
 * bson/ordered-key.ts. A document that the condition matches has a key in the ranges; the opposite
 * is true only if they are exact.
 */
import type { Key } from "../../../base/key.ts";
import { compareKeys, keyAfterPrefix, keyBytes, keyU8 } from "../../../base/key.ts";
import { invertedKey, missingKey, orderedKey, typeClasses } from "../../../bson/ordered-key.ts";
import { classOfType } from "../../../bson/ordered-key.ts";
import { isArray, isDocument, typeOf, undefinedValue } from "../../../bson/types.ts";
import type { BsonRegex, BsonValue } from "../../../bson/types.ts";
import type { Collation } from "../../../mql/collation.ts";
import type { FilterNode } from "../../../mql/filter/filter-node.ts";
import type { RowRange } from "../rows.ts";

export interface KeyRanges {
  /** In order, without a key in common. */
  readonly ranges: readonly RowRange[];
  /** Every range is a single value. */
  readonly arePoints: boolean;
  /** All documents with a key in the ranges match. */
  readonly isExact: boolean;
}

/** More values of $in than this are not looked up one by one. */
const POINTS_MAX = 1_000;

const undefinedKey = orderedKey(undefinedValue);
const nanKey = orderedKey(Number.NaN);

/** The smallest key after all that begin with this one. */
export function after(key: Key): Key {
  return keyAfterPrefix(key) as Key;
}

function point(key: Key): RowRange {
  return { start: key, end: after(key) };
}

/** Undefined: the condition says nothing that an index with this collation could use. */
export function keyRangesOf(node: FilterNode, collation?: Collation): KeyRanges | undefined {
  switch (node.kind) {
    case "compare":
      return node.operator === "eq"
        ? pointsOf([node.value], collation)
        : rangeOf(node.operator, node.value, collation);
    case "in":
      return inRanges(node, collation);
    case "regex":
      return collation === undefined ? regexRanges(node.regex) : undefined;
    case "type":
      return typeRanges(node.types);
    default:
      return undefined;
  }
}

function pointsOf(
  values: readonly BsonValue[],
  collation: Collation | undefined,
): KeyRanges | undefined {
  const keys = new Set<Key>();
  let isExact = true;
  for (const value of values) {
    if (collation !== undefined && (isArray(value) || isDocument(value))) return undefined;
    if (typeof value === "string" && collation !== undefined) {
      keys.add(orderedKey(collation.foldText(value)));
      isExact = false;
      continue;
    }
    keys.add(orderedKey(value));
    // Empty arrays are entries of their own, and a whole array is found by its first element.
    if (value === null || isArray(value)) {
      isExact = false;
      const [first] = isArray(value) ? value : [];
      keys.add(first === undefined ? undefinedKey : orderedKey(first));
    }
  }
  const ranges = [...keys].toSorted(compareKeys).map(point);
  return { ranges, arePoints: true, isExact };
}

function inRanges(
  { values, regexes }: Extract<FilterNode, { kind: "in" }>,
  collation: Collation | undefined,
): KeyRanges | undefined {
  if (values.length > POINTS_MAX || (regexes.length > 0 && collation !== undefined)) {
    return undefined;
  }
  const points = pointsOf(values, collation);
  if (points === undefined || regexes.length === 0) return points;
  const all = regexes.map(regexRanges);
  if (all.includes(undefined)) return undefined;
  const ranges = all.flatMap((each) => each?.ranges ?? []);
  return { ranges: joined([...points.ranges, ...ranges]), arePoints: false, isExact: false };
}

/** Ranges in order; those that touch become one. */
export function joined(ranges: readonly RowRange[]): readonly RowRange[] {
  const result: RowRange[] = [];
  for (const range of ranges.toSorted((a, b) => compareKeys(a.start, b.start))) {
    const last = result.at(-1);
    if (last === undefined || last.end < range.start) result.push(range);
    else if (last.end < range.end) result[result.length - 1] = { ...last, end: range.end };
  }
  return result;
}

const never: KeyRanges = { ranges: [], arePoints: true, isExact: true };

/** Only values of the same class are compared. */
function rangeOf(
  operator: "gt" | "gte" | "lt" | "lte",
  value: BsonValue,
  collation: Collation | undefined,
): KeyRanges | undefined {
  const typeClass = classOfType(typeOf(value));
  const isEdge = typeClass === typeClasses.minKey || typeClass === typeClasses.maxKey;
  const isOrdered = !isArray(value) && !isEdge && typeClass !== typeClasses.undefined;
  // The order of a collation is not that of the keys.
  if (!isOrdered || (collation !== undefined && !isPlain(value))) return undefined;
  const isInclusive = operator === "gte" || operator === "lte";
  if (value === null) return isInclusive ? pointsOf([null], collation) : never;
  const key = orderedKey(value);
  if (key === nanKey) return isInclusive ? pointsOf([value], collation) : never;
  const isNumber = typeClass === typeClasses.number;
  const first = isNumber ? after(nanKey) : keyU8(typeClass);
  const last = keyU8(typeClass + 1);
  const range = {
    gt: { start: after(key), end: last },
    gte: { start: key, end: last },
    lt: { start: first, end: key },
    lte: { start: first, end: after(key) },
  }[operator];
  return { ranges: [range], arePoints: false, isExact: !isDocument(value) };
}

function isPlain(value: BsonValue): boolean {
  return typeof value !== "string" && !isArray(value) && !isDocument(value);
}

/** Characters that end the literal beginning of a pattern. */
const special = /[\\^$.|?*+()[\]{}]/;

/** Texts that begin as the pattern does; and the expression itself, which is a value, too. */
function regexRanges({ pattern, options }: BsonRegex): KeyRanges | undefined {
  if (!pattern.startsWith("^") || /[^s]/.test(options) || pattern.includes("|")) return undefined;
  const rest = pattern.slice(1);
  const end = special.exec(rest)?.index ?? rest.length;
  // "ab*" begins with "a" only.
  const isOptional = "?*{".includes(rest[end] ?? " ");
  const literal = rest.slice(0, isOptional ? Math.max(end - 1, 0) : end);
  if (literal === "" || /[\ud800-\udfff]$/.test(literal)) return undefined;
  const text = keyBytes(Buffer.from(literal, "utf8").toString("latin1")).slice(0, -2);
  const start = keyU8(typeClasses.string) + text;
  const expressions = point(keyU8(typeClasses.regex));
  return { ranges: [point(start), expressions], arePoints: false, isExact: false };
}

function typeRanges(types: ReadonlySet<number>): KeyRanges | undefined {
  const classes = new Set([...types].map(classOfType));
  // Arrays have their elements as keys.
  if (classes.has(typeClasses.array) || classes.has(typeClasses.undefined)) return undefined;
  const ranges = [...classes].map((each) => point(keyU8(each)));
  return { ranges: joined(ranges), arePoints: false, isExact: false };
}

/** Whether missing values can be in the ranges. */
export function includesMissing({ ranges }: KeyRanges): boolean {
  return ranges.some(({ start, end }) => start <= missingKey && missingKey < end);
}

/** What both allow; for conditions that hold for one value. */
export function intersection(a: KeyRanges, b: KeyRanges): KeyRanges {
  const ranges: RowRange[] = [];
  for (const x of a.ranges) {
    for (const y of b.ranges) {
      const start = x.start > y.start ? x.start : y.start;
      const end = x.end < y.end ? x.end : y.end;
      if (start < end) ranges.push({ start, end });
    }
  }
  return {
    ranges: joined(ranges),
    arePoints: a.arePoints || b.arePoints,
    isExact: a.isExact && b.isExact,
  };
}

/** The same values in the order of a descending field. */
export function inverted(ranges: readonly RowRange[]): readonly RowRange[] {
  return ranges
    .map(({ start, end }) => ({ start: after(invertedKey(end)), end: after(invertedKey(start)) }))
    .toReversed();
}
