/**
 * Ranges of keys of one field, as a condition in a filter allows them. The keys are those of
 * bson/ordered-key.ts. A document that the condition matches has a key in the ranges; the opposite
 * is true only if they are exact.
 */
import type { Key } from "../../../base/key.ts";
import { compareKeys, keyAfterPrefix, keyBytes, keyU8 } from "../../../base/key.ts";
import { countWork } from "../../../base/work-meter.ts";
import {
  classOfType,
  invertedKey,
  missingKey,
  orderedKey,
  typeClasses,
} from "../../../bson/ordered-key.ts";
import { isArray, isDocument, typeOf, undefinedValue } from "../../../bson/types.ts";
import type { BsonRegex, BsonValue } from "../../../bson/types.ts";
import { checkMarks, FOLDED_LENGTH_MAX } from "../../../mql/collation-limits.ts";
import type { Collation } from "../../../mql/collation.ts";
import type { FilterNode } from "../../../mql/filter/filter-node.ts";
import { needsSteps } from "../../../mql/pipeline/group-key.ts";
import { FIELDS_BYTES_MAX } from "../rows.ts";
import type { RowRange } from "../rows.ts";
import { keyPrefix } from "./key-prefix.ts";

export interface KeyRanges {
  /** In order, without a key in common. */
  readonly ranges: readonly RowRange[];
  /** Every range is a single value. */
  readonly arePoints: boolean;
  /** All documents with a key in the ranges match. */
  readonly isExact: boolean;
}

/** What is known about the field of an index. */
export interface KeyField {
  /** That of the index, if the query has the same. */
  readonly collation?: Collation | undefined;
  /** The query and the index compare strings differently. */
  readonly skipsText?: boolean | undefined;
  /** No document has an array on its path, so each has one key, which is that of its value. */
  readonly isScalar?: boolean | undefined;
  /** Its path has no dot. */
  readonly isTopLevel?: boolean | undefined;
}

/** The planner cannot pause: sorting more values of $in or $or would hold the thread too long. */
const POINTS_MAX = 50_000;
/** So would making longer keys, in total, of collated strings, arrays and documents. */
const SLOW_KEYS_LENGTH_MAX = 1_048_576;
/** Units of work for making a range and sorting it among others. */
export const RANGE_WORK = 20;

const undefinedKey = orderedKey(undefinedValue);
const nanKey = orderedKey(Number.NaN);
const allKeys: RowRange = { start: keyU8(1), end: keyU8(typeClasses.maxKey + 1) };

/** The smallest key after all that begin with this one. */
export function after(key: Key): Key {
  return keyAfterPrefix(key) as Key;
}

function point(key: Key): RowRange {
  return { start: key, end: after(key) };
}

/**
 * For a node whose conditions are all on one path. Undefined: it says nothing that an index on that
 * path could use.
 */
export function keyRangesOf(node: FilterNode, field: KeyField = {}): KeyRanges | undefined {
  switch (node.kind) {
    case "compare":
      return node.operator === "eq"
        ? pointsOf([node.value], field)
        : rangeOf(node.operator, node.value, field);
    case "in":
      if (node.values.length + node.regexes.length > POINTS_MAX) return undefined;
      return unionOf([
        pointsOf(node.values, field),
        ...node.regexes.map((regex) => regexRanges(regex, field)),
      ]);
    case "regex":
      return regexRanges(node.regex, field);
    case "type":
      return classRanges([...node.types].map(classOfType), field);
    case "mod":
      return classRanges([typeClasses.number], field);
    case "not":
      return negatedRanges(node.filter, field);
    case "or":
      if (node.filters.length > POINTS_MAX) return undefined;
      return unionOf(node.filters.map((each) => keyRangesOf(each, field)));
    case "and":
      return commonRanges(
        node.filters.map((each) => keyRangesOf(each, field)),
        field,
      );
    default:
      return undefined;
  }
}

function pointsOf(values: readonly BsonValue[], field: KeyField): KeyRanges | undefined {
  const { collation, skipsText = false, isScalar = false } = field;
  countWork(RANGE_WORK * values.length);
  const keys = new Set<Key>();
  let isExact = true;
  let arePoints = true;
  let slowLength = 0;
  const keyOf = (value: BsonValue): Key => {
    if (!needsSteps(value)) return orderedKey(value);
    arePoints = false;
    return keyPrefix(value, FIELDS_BYTES_MAX);
  };
  for (const value of values) {
    if (slowLength > SLOW_KEYS_LENGTH_MAX) return undefined;
    if (!isPlain(value) && (skipsText || collation !== undefined)) {
      if (collation === undefined || typeof value !== "string") return undefined;
      // The beginning of a folded key depends on all of the string.
      if (value.length > FOLDED_LENGTH_MAX) return undefined;
      checkMarks(value);
      slowLength += value.length;
      keys.add(orderedKey(collation.foldText(value)));
      isExact = false;
      continue;
    }
    const key = keyOf(value);
    keys.add(key);
    if (isArray(value) || isDocument(value)) slowLength += key.length;
    // An empty array is an entry of its own, and a whole array is found by its first element.
    if (isArray(value) && !isScalar) {
      isExact = false;
      keys.add(value[0] === undefined ? undefinedKey : keyOf(value[0]));
    }
    // Below an array, an element that is no document has the key of null, but does not match.
    if (value === null && !isScalar && field.isTopLevel !== true) isExact = false;
  }
  const ranges = [...keys].sort(compareKeys).map(point);
  if (arePoints) return { ranges, arePoints, isExact };
  return { ranges: joined(ranges), arePoints, isExact: false };
}

function unionOf(parts: readonly (KeyRanges | undefined)[]): KeyRanges | undefined {
  if (parts.length === 1) return parts[0];
  if (!parts.every((part) => part !== undefined)) return undefined;
  const all = parts.flatMap(({ ranges }) => ranges);
  const arePoints = parts.every((part) => part.arePoints);
  const ranges = arePoints
    ? [...new Set(all.map(({ start }) => start))].sort(compareKeys).map(point)
    : joined(all);
  return { ranges, arePoints, isExact: parts.every(({ isExact }) => isExact) };
}

/** With arrays, each condition may hold for another element: only one of them can be used. */
function commonRanges(
  parts: readonly (KeyRanges | undefined)[],
  { isScalar = false }: KeyField,
): KeyRanges | undefined {
  const known = parts.filter((part) => part !== undefined);
  const used = isScalar ? known : known.slice(0, 1);
  if (used.length === 0) return undefined;
  const common = used.reduce(intersection);
  return used.length === parts.length ? common : { ...common, isExact: false };
}

/** A document that does not match has no key in exact ranges, so it has one outside of them. */
function negatedRanges(node: FilterNode, field: KeyField): KeyRanges | undefined {
  if (node.kind === "exists") {
    return { ranges: [point(missingKey)], arePoints: true, isExact: false };
  }
  const inner = keyRangesOf(node, field);
  if (inner?.isExact !== true) return undefined;
  const ranges: RowRange[] = [];
  let { start } = allKeys;
  for (const range of inner.ranges) {
    if (start < range.start) ranges.push({ start, end: range.start });
    start = range.end;
  }
  if (start < allKeys.end) ranges.push({ start, end: allKeys.end });
  return { ranges, arePoints: false, isExact: field.isScalar === true };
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
  field: KeyField,
): KeyRanges | undefined {
  const typeClass = classOfType(typeOf(value));
  const isEdge = typeClass === typeClasses.minKey || typeClass === typeClasses.maxKey;
  const isOrdered = !isArray(value) && !isEdge && typeClass !== typeClasses.undefined;
  // The order of a collation is not that of the keys.
  if (!isOrdered || (isCollated(field) && !isPlain(value))) return undefined;
  const isInclusive = operator === "gte" || operator === "lte";
  if (value === null) return isInclusive ? pointsOf([null], field) : never;
  const key = orderedKey(value);
  if (key === nanKey) return isInclusive ? pointsOf([value], field) : never;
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

/** Whether no collation changes how the value compares. */
export function isPlain(value: BsonValue): boolean {
  return typeof value !== "string" && !isArray(value) && !isDocument(value);
}

function isCollated({ collation, skipsText = false }: KeyField): boolean {
  return collation !== undefined || skipsText;
}

/** Strings that begin as the pattern does; and regular expressions, which are values, too. */
function regexRanges(regex: BsonRegex, field: KeyField): KeyRanges | undefined {
  if (isCollated(field)) return undefined;
  const text = keyBytes(Buffer.from(literalStart(regex), "utf8").toString("latin1")).slice(0, -2);
  const start = keyU8(typeClasses.string) + text;
  const expressions = point(keyU8(typeClasses.regex));
  return { ranges: [point(start), expressions], arePoints: false, isExact: false };
}

/** Characters that end the literal beginning of a pattern. */
const special = /[\\^$.|?*+()[\]{}]/;

/** What every string that matches begins with. */
function literalStart({ pattern, options }: BsonRegex): string {
  if (!pattern.startsWith("^") || /[^su]/.test(options) || pattern.includes("|")) return "";
  const letters: string[] = [];
  let isEscaped = false;
  for (const letter of pattern.slice(1)) {
    if (isEscaped ? /[\w\s]/.test(letter) : letter !== "\\" && special.test(letter)) {
      // "ab*" begins with "a" only; so does "ab\E*".
      if (isEscaped || "?*{(".includes(letter)) letters.pop();
      break;
    }
    isEscaped = !isEscaped && letter === "\\";
    if (!isEscaped) letters.push(letter);
  }
  return letters.join("");
}

function classRanges(classes: readonly number[], field: KeyField): KeyRanges | undefined {
  // Arrays have their elements as keys, and an empty one has that of undefined.
  const hasArrays = classes.includes(typeClasses.array) || classes.includes(typeClasses.undefined);
  if (hasArrays && field.isScalar !== true) return undefined;
  const ranges = classes.map((each) => point(keyU8(each)));
  return { ranges: joined(ranges), arePoints: false, isExact: false };
}

/** Whether missing values can be in the ranges. */
export function includesMissing({ ranges }: KeyRanges): boolean {
  return ranges.some(({ start, end }) => start <= missingKey && missingKey < end);
}

/** What both allow; for conditions that hold for one value. */
export function intersection(a: KeyRanges, b: KeyRanges): KeyRanges {
  const ranges: RowRange[] = [];
  for (let inA = 0, inB = 0; ;) {
    const x = a.ranges[inA];
    const y = b.ranges[inB];
    if (x === undefined || y === undefined) break;
    const start = x.start > y.start ? x.start : y.start;
    const end = x.end < y.end ? x.end : y.end;
    if (start < end) ranges.push({ start, end });
    if (x.end < y.end) inA++;
    else inB++;
  }
  return { ranges, arePoints: a.arePoints || b.arePoints, isExact: a.isExact && b.isExact };
}

/** The same values in the order of a descending field. */
export function inverted(ranges: readonly RowRange[]): readonly RowRange[] {
  return ranges
    .map(({ start, end }) => ({ start: after(invertedKey(end)), end: after(invertedKey(start)) }))
    .toReversed();
}

/** As inverted(), but a single value still starts with its whole key, so that more can follow. */
export function descending({ ranges, arePoints }: KeyRanges): readonly RowRange[] {
  if (!arePoints) return inverted(ranges);
  return ranges.map(({ start }) => point(invertedKey(start))).toReversed();
}
