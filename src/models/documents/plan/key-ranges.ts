/**
 * Converts a filter condition on one field to ranges of ordered keys (bson/ordered-key.ts). Every
 * matching document has a key in the ranges. The converse holds only if the ranges are exact.
 */
import type { Key } from "../../../base/key.ts";
import { compareKeys, keyAfterPrefix, encodeKeyBytes, encodeKeyU8 } from "../../../base/key.ts";
import { getOrCreate } from "../../../base/maps.ts";
import { finishSteps, mapInSteps, sortInSteps } from "../../../base/steps.ts";
import { countCpuWork } from "../../../base/work-meter.ts";
import {
  typeSortRankOf,
  toDescendingKey,
  missingValueKey,
  encodeOrderedKey,
  typeSortRanks,
} from "../../../bson/ordered-key.ts";
import { isArray, isDocument, bsonTypeOf, undefinedValue } from "../../../bson/types.ts";
import type { BsonRegex, BsonValue } from "../../../bson/types.ts";
import {
  checkCombiningMarkLimit,
  SYNC_FOLD_CHARACTERS_MAX,
} from "../../../mql/collation-limits.ts";
import type { Collation } from "../../../mql/collation.ts";
import type { FilterNode } from "../../../mql/filter/filter-node.ts";
import { isSlowToCompare } from "../../../mql/pipeline/group-key.ts";
import type { Pausable } from "../../../mql/steps.ts";
import { INDEX_KEY_BYTES_MAX } from "../rows.ts";
import type { RowRange } from "../rows.ts";
import { orderedKeyPrefix } from "./key-prefix.ts";

export interface KeyRanges {
  /** The ranges, which are sorted and disjoint. */
  readonly ranges: readonly RowRange[];
  /** Whether every range covers a single value. */
  readonly arePoints: boolean;
  /** Whether every document with a key in the ranges matches. */
  readonly isExact: boolean;
}

/** The properties of an index field that affect its key ranges. */
export interface IndexFieldTraits {
  /** The collation of the index, if the query uses the same collation. */
  readonly collation?: Collation | undefined;
  /** Whether the query and the index compare strings differently. */
  readonly skipsText?: boolean | undefined;
  /** Whether no document has an array on the path, so that each document has exactly one key. */
  readonly isScalar?: boolean | undefined;
  /** Whether the path has no dots. */
  readonly isTopLevel?: boolean | undefined;
}

const traitNames = ["collation", "skipsText", "isScalar", "isTopLevel"] as const;

/**
 * The maximum number of values of an $in or $or to sort. More would block too long where the list
 * cannot be prepared in steps, as in MULTI.
 */
const POINTS_MAX = 50_000;
/** The ranges of a list of this length are cached. A step handles this many values. */
const LONG_LIST_LENGTH = 1_000;
/** The maximum total key length of collated strings, arrays and documents, which encode slowly. */
const SLOW_KEYS_LENGTH_MAX = 1_048_576;
/** The cost of creating and sorting one range, in `cpuWorkMeter` units. */
export const WORK_UNITS_PER_RANGE = 20;

const undefinedKey = encodeOrderedKey(undefinedValue);
const nanKey = encodeOrderedKey(Number.NaN);
const allKeys: RowRange = { start: encodeKeyU8(1), end: encodeKeyU8(typeSortRanks.maxKey + 1) };

/** Returns the smallest key that is greater than every key with the prefix `key`. */
export function prefixEnd(key: Key): Key {
  return keyAfterPrefix(key) as Key;
}

function point(key: Key): RowRange {
  return { start: key, end: prefixEnd(key) };
}

/**
 * Returns the key ranges for a node whose conditions all test one path, or undefined if an index on
 * that path cannot help.
 */
export function keyRangesOf(node: FilterNode, field: IndexFieldTraits = {}): KeyRanges | undefined {
  switch (node.kind) {
    case "compare":
      return node.operator === "eq"
        ? pointOf(node.value, field)
        : rangeOf(node.operator, node.value, field);
    case "in":
    case "or":
      return finishSteps(rememberedListRanges(node, field));
    case "regex":
      return regexRanges(node.regex, field);
    case "type":
      return classRanges([...node.types].map(typeSortRankOf), field);
    case "mod":
      return classRanges([typeSortRanks.number], field);
    case "not":
      return negatedRanges(node.filter, field);
    case "and":
      return commonRanges(
        node.filters.map((each) => keyRangesOf(each, field)),
        field,
      );
    default:
      return undefined;
  }
}

/**
 * Computes the ranges of the long lists in a node in steps. keyRangesOf() and toDescendingRanges()
 * then find them in their caches.
 */
export function* prepareKeyRanges(
  node: FilterNode,
  field: IndexFieldTraits,
  isDescending: boolean,
): Pausable<void> {
  if (!hasLongList(node)) return;
  if (node.kind === "not") yield* prepareKeyRanges(node.filter, field, false);
  if ("filters" in node && node.filters.length <= POINTS_MAX)
    for (const each of node.filters)
      yield* prepareKeyRanges(each, field, isDescending && node.kind === "and");
  if (node.kind !== "in" && node.kind !== "or" && node.kind !== "not") return;
  const keys =
    node.kind === "not" ? keyRangesOf(node, field) : yield* rememberedListRanges(node, field);
  if (keys === undefined || !isDescending || descendingRanges.has(keys)) return;
  const parts: (readonly RowRange[])[] = [];
  for (let at = 0; at < keys.ranges.length; at += LONG_LIST_LENGTH) {
    parts.push(
      toDescendingRanges({ ...keys, ranges: keys.ranges.slice(at, at + LONG_LIST_LENGTH) }),
    );
    yield;
  }
  descendingRanges.set(keys, parts.toReversed().flat());
}

/** Returns whether the lists in a node have so many values together that their ranges are cached. */
export function hasLongList(node: FilterNode): boolean {
  return valueCountOf(node) >= LONG_LIST_LENGTH;
}

function valueCountOf(node: FilterNode): number {
  if ("filters" in node) return node.filters.reduce((sum, each) => sum + valueCountOf(each), 0);
  if ("filter" in node) return valueCountOf(node.filter);
  return node.kind === "in" ? Math.max(1, node.values.length + node.regexes.length) : 1;
}

/** A $in, or an $or on one path. */
type ListNode = Extract<FilterNode, { kind: "in" } | { filters: unknown }>;

/** A request plans its filter several times. The key is the list of values or branches. */
const knownLists = new WeakMap<object, [IndexFieldTraits, KeyRanges | undefined][]>();
const descendingRanges = new WeakMap<KeyRanges, readonly RowRange[]>();
/** The key is a value of `knownLists`, and so stands for the traits of the field too. */
const knownComplements = new WeakMap<KeyRanges, KeyRanges>();

function rememberedListRanges(
  node: ListNode,
  field: IndexFieldTraits,
): Pausable<KeyRanges | undefined> {
  return hasLongList(node) ? longListRanges(node, field) : listRanges(node, field);
}

function* longListRanges(node: ListNode, field: IndexFieldTraits): Pausable<KeyRanges | undefined> {
  const length =
    node.kind === "in" ? node.values.length + node.regexes.length : node.filters.length;
  if (length > POINTS_MAX) return undefined;
  const known = getOrCreate(knownLists, node.kind === "in" ? node.values : node.filters, () => []);
  const same = known.find(([other]) => traitNames.every((name) => other[name] === field[name]));
  if (same !== undefined) return same[1];
  const ranges = yield* listRanges(node, field);
  known.push([field, ranges]);
  return ranges;
}

function* listRanges(node: ListNode, field: IndexFieldTraits): Pausable<KeyRanges | undefined> {
  if (node.kind !== "in") {
    return yield* unionOf(yield* mapInSteps(node.filters, (each) => keyRangesOf(each, field)));
  }
  const points = yield* pointsOf(node.values, field);
  if (node.regexes.length === 0) return points;
  const patterns = yield* mapInSteps(node.regexes, (regex) => regexRanges(regex, field));
  return yield* unionOf([points, ...patterns]);
}

function pointOf(value: BsonValue, field: IndexFieldTraits): KeyRanges | undefined {
  return finishSteps(pointsOf([value], field));
}

function* pointsOf(
  values: readonly BsonValue[],
  field: IndexFieldTraits,
): Pausable<KeyRanges | undefined> {
  const { collation, skipsText = false, isScalar = false } = field;
  countCpuWork(WORK_UNITS_PER_RANGE * values.length);
  const keys = new Set<Key>();
  let isExact = true;
  let arePoints = true;
  let slowLength = 0;
  const keyOf = (value: BsonValue): Key => {
    if (!isSlowToCompare(value)) return encodeOrderedKey(value);
    arePoints = false;
    return orderedKeyPrefix(value, INDEX_KEY_BYTES_MAX);
  };
  let count = 0;
  for (const value of values) {
    if (++count % LONG_LIST_LENGTH === 0) yield;
    if (slowLength > SLOW_KEYS_LENGTH_MAX) return undefined;
    if (!isCollationIndependent(value) && (skipsText || collation !== undefined)) {
      if (collation === undefined || typeof value !== "string") return undefined;
      // Give up on a very long string, because a collation key cannot be computed from just a
      // prefix.
      if (value.length > SYNC_FOLD_CHARACTERS_MAX) return undefined;
      checkCombiningMarkLimit(value);
      slowLength += value.length;
      keys.add(encodeOrderedKey(collation.foldText(value)));
      isExact = false;
      continue;
    }
    const key = keyOf(value);
    keys.add(key);
    if (isArray(value) || isDocument(value)) slowLength += key.length;
    // To find a field that equals an array, also look up the array's first element. An empty array
    // is indexed as undefined.
    if (isArray(value) && !isScalar) {
      isExact = false;
      keys.add(value[0] === undefined ? undefinedKey : keyOf(value[0]));
    }
    // Null is not exact on a dotted path, where an array element that is not a document is indexed
    // as null but does not match.
    if (value === null && !isScalar && field.isTopLevel !== true) isExact = false;
  }
  const ranges =
    keys.size < LONG_LIST_LENGTH
      ? [...keys].sort(compareKeys).map(point)
      : yield* sortedPoints(keys);
  if (arePoints) return { ranges, arePoints, isExact };
  return { ranges: mergeRanges(ranges), arePoints, isExact: false };
}

function* sortedPoints(keys: ReadonlySet<Key>): Pausable<readonly RowRange[]> {
  return yield* mapInSteps(yield* sortInSteps([...keys], compareKeys), point);
}

function* unionOf(parts: readonly (KeyRanges | undefined)[]): Pausable<KeyRanges | undefined> {
  if (parts.length === 1) return parts[0];
  if (!parts.every((part) => part !== undefined)) return undefined;
  const all = parts.flatMap(({ ranges }) => ranges);
  const arePoints = parts.every((part) => part.arePoints);
  const ranges = arePoints
    ? yield* sortedPoints(new Set(all.map(({ start }) => start)))
    : mergeRanges(yield* sortInSteps(all, compareStarts));
  return { ranges, arePoints, isExact: parts.every(({ isExact }) => isExact) };
}

/**
 * Intersects the ranges of an $and. On a multikey field, each condition may match a different
 * element, so only one condition is used.
 */
function commonRanges(
  parts: readonly (KeyRanges | undefined)[],
  { isScalar = false }: IndexFieldTraits,
): KeyRanges | undefined {
  const known = parts.filter((part) => part !== undefined);
  const used = isScalar ? known : known.slice(0, 1);
  if (used.length === 0) return undefined;
  const common = used.reduce(intersectKeyRanges);
  return used.length === parts.length ? common : { ...common, isExact: false };
}

/**
 * Returns the ranges for a negated node. A document that fails the node has no key in its exact
 * ranges, so it has a key in their complement.
 */
function negatedRanges(node: FilterNode, field: IndexFieldTraits): KeyRanges | undefined {
  if (node.kind === "exists") {
    return { ranges: [point(missingValueKey)], arePoints: true, isExact: false };
  }
  const inner = keyRangesOf(node, field);
  if (inner?.isExact !== true) return undefined;
  if (inner.ranges.length < LONG_LIST_LENGTH) return complementOf(inner, field);
  return getOrCreate(knownComplements, inner, () => complementOf(inner, field));
}

function complementOf(inner: KeyRanges, field: IndexFieldTraits): KeyRanges {
  const ranges: RowRange[] = [];
  let { start } = allKeys;
  for (const range of inner.ranges) {
    if (start < range.start) ranges.push({ start, end: range.start });
    start = range.end;
  }
  if (start < allKeys.end) ranges.push({ start, end: allKeys.end });
  return { ranges, arePoints: false, isExact: field.isScalar === true };
}

function compareStarts(a: RowRange, b: RowRange): number {
  return compareKeys(a.start, b.start);
}

/** Sorts ranges and merges those that overlap or touch. */
export function mergeRanges(ranges: readonly RowRange[]): readonly RowRange[] {
  const result: RowRange[] = [];
  for (const range of ranges.toSorted(compareStarts)) {
    const last = result.at(-1);
    if (last === undefined || last.end < range.start) result.push(range);
    else if (last.end < range.end) result[result.length - 1] = { ...last, end: range.end };
  }
  return result;
}

const never: KeyRanges = { ranges: [], arePoints: true, isExact: true };

/** Returns the range of an inequality, which only matches values of the same type class. */
function rangeOf(
  operator: "gt" | "gte" | "lt" | "lte",
  value: BsonValue,
  field: IndexFieldTraits,
): KeyRanges | undefined {
  const typeClass = typeSortRankOf(bsonTypeOf(value));
  const isEdge = typeClass === typeSortRanks.minKey || typeClass === typeSortRanks.maxKey;
  const isOrdered = !isArray(value) && !isEdge && typeClass !== typeSortRanks.undefined;
  // Give up if the value has no usable order or a collation affects it, because index keys do not
  // sort in collation order.
  if (!isOrdered || (isCollated(field) && !isCollationIndependent(value))) return undefined;
  const isInclusive = operator === "gte" || operator === "lte";
  if (value === null) return isInclusive ? pointOf(null, field) : never;
  const key = encodeOrderedKey(value);
  if (key === nanKey) return isInclusive ? pointOf(value, field) : never;
  const isNumber = typeClass === typeSortRanks.number;
  const first = isNumber ? prefixEnd(nanKey) : encodeKeyU8(typeClass);
  const last = encodeKeyU8(typeClass + 1);
  const range = {
    gt: { start: prefixEnd(key), end: last },
    gte: { start: key, end: last },
    lt: { start: first, end: key },
    lte: { start: first, end: prefixEnd(key) },
  }[operator];
  return { ranges: [range], arePoints: false, isExact: !isDocument(value) };
}

/** Returns whether the value compares the same way under every collation. */
export function isCollationIndependent(value: BsonValue): boolean {
  return typeof value !== "string" && !isArray(value) && !isDocument(value);
}

function isCollated({ collation, skipsText = false }: IndexFieldTraits): boolean {
  return collation !== undefined || skipsText;
}

/**
 * Returns the ranges that a regex can match: strings with its literal prefix, and stored regexes.
 */
function regexRanges(regex: BsonRegex, field: IndexFieldTraits): KeyRanges | undefined {
  if (isCollated(field)) return undefined;
  const text = encodeKeyBytes(Buffer.from(literalStart(regex), "utf8").toString("latin1")).slice(
    0,
    -2,
  );
  const start = encodeKeyU8(typeSortRanks.string) + text;
  const expressions = point(encodeKeyU8(typeSortRanks.regex));
  return { ranges: [point(start), expressions], arePoints: false, isExact: false };
}

/** Characters that end the literal beginning of a pattern. */
const special = /[\\^$.|?*+()[\]{}]/;

/** Returns the literal prefix that every matching string starts with. */
function literalStart({ pattern, options }: BsonRegex): string {
  if (!pattern.startsWith("^") || /[^su]/.test(options) || pattern.includes("|")) return "";
  const letters: string[] = [];
  let isEscaped = false;
  for (const letter of pattern.slice(1)) {
    if (isEscaped ? /[\w\s]/.test(letter) : letter !== "\\" && special.test(letter)) {
      // Drop the last letter if a quantifier may apply to it: the prefix of "ab*" and of "ab\E*" is
      // only "a".
      if (isEscaped || "?*{(".includes(letter)) letters.pop();
      break;
    }
    isEscaped = !isEscaped && letter === "\\";
    if (!isEscaped) letters.push(letter);
  }
  return letters.join("");
}

function classRanges(classes: readonly number[], field: IndexFieldTraits): KeyRanges | undefined {
  // Give up on the types array and undefined if the field can have arrays, because an array is
  // indexed by its elements, and an empty array as undefined.
  const hasArrays =
    classes.includes(typeSortRanks.array) || classes.includes(typeSortRanks.undefined);
  if (hasArrays && field.isScalar !== true) return undefined;
  const ranges = classes.map((each) => point(encodeKeyU8(each)));
  return { ranges: mergeRanges(ranges), arePoints: false, isExact: false };
}

/** Whether missing values can be in the ranges. */
export function rangesIncludeMissingValue({ ranges }: KeyRanges): boolean {
  return ranges.some(({ start, end }) => start <= missingValueKey && missingValueKey < end);
}

/** Intersects two sets of ranges. This is only valid for conditions that test the same value. */
export function intersectKeyRanges(a: KeyRanges, b: KeyRanges): KeyRanges {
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

/** Converts ranges to the key encoding of a descending field. */
export function invertRangeKeyEncoding(ranges: readonly RowRange[]): readonly RowRange[] {
  return ranges
    .map(({ start, end }) => ({
      start: prefixEnd(toDescendingKey(end)),
      end: prefixEnd(toDescendingKey(start)),
    }))
    .toReversed();
}

/**
 * Works like invertRangeKeyEncoding(), but each point starts at its exact key, so more fields can
 * be appended.
 */
export function toDescendingRanges(keys: KeyRanges): readonly RowRange[] {
  const { ranges, arePoints } = keys;
  const prepared = descendingRanges.get(keys);
  if (prepared !== undefined) return prepared;
  if (!arePoints) return invertRangeKeyEncoding(ranges);
  return ranges.map(({ start }) => point(toDescendingKey(start))).toReversed();
}
