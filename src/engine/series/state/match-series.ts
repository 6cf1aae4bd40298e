/**
 * Evaluates a tag condition of SHOW or DROP SERIES to an exact set of series, using only the tag
 * index. `_name` is the measurement's name, and a missing tag equals "". Conditions on anything
 * else are rejected, as in InfluxDB 1.x.
 */
import type { Expression } from "../../../influxql/ast.ts";
import { compileCachedRegex } from "../../../influxql/select/plan/evaluate.ts";
import { someSubexpression } from "../../../influxql/walk.ts";
import type { Measurement } from "../../../models/series/catalog/measurement.ts";
import { seriesError } from "../../../models/series/catalog/series-error.ts";
import type { SeriesIds } from "../../../models/series/index/series-ids.ts";
import { emptySeriesIds } from "../../../models/series/index/series-ids.ts";
import {
  intersectIdsInSteps,
  subtractIdsInSteps,
} from "../../../models/series/index/series-id-steps.ts";
import { SeriesIdUnion, unionIdsInSteps } from "../../../models/series/index/series-id-union.ts";
import type { SeriesIndex } from "../../../models/series/index/series-index.ts";
import { seriesWithMatchingValue } from "../../../models/series/index/tag-entries.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { PausableSteps } from "./steps.ts";

export interface SeriesMatchContext {
  readonly index: SeriesIndex;
  readonly view: ReadView;
  readonly measurement: Measurement;
  /** If true, a series that lacks a tag fails every comparison of that tag, even !=. */
  readonly needsTag?: boolean;
}

/**
 * Returns the sorted ids of the matching series. Throws if the condition is not a tag condition.
 */
export function* findMatchingSeriesIdsPausable(
  condition: Expression | undefined,
  context: SeriesMatchContext,
): PausableSteps<SeriesIds> {
  if (condition === undefined) return yield* all(context);
  switch (condition.kind) {
    case "parens":
      return yield* findMatchingSeriesIdsPausable(condition.inner, context);
    case "not":
      return yield* subtractIdsInSteps(
        yield* all(context),
        yield* findMatchingSeriesIdsPausable(condition.inner, context),
      );
    case "boolean":
      return condition.value ? yield* all(context) : emptySeriesIds;
    case "in": {
      const { operand, items, isNegated } = condition;
      const union = new SeriesIdUnion();
      for (const right of items) {
        union.add(yield* findMatchingSeriesIdsPausable(comparison(operand, right), context));
        yield;
      }
      const found = yield* union.finish();
      return isNegated ? yield* subtractIdsInSteps(yield* all(context), found) : found;
    }
    case "binary":
      return yield* matchBinary(condition, context);
    default:
      throw invalidComparison();
  }
}

function comparison(left: Expression, right: Expression): Expression {
  return { kind: "binary", operator: "=", left, right };
}

function all({ index, view, measurement }: SeriesMatchContext): PausableSteps<SeriesIds> {
  return index.seriesOf(view, measurement.id);
}

function* matchBinary(
  condition: Extract<Expression, { kind: "binary" }>,
  context: SeriesMatchContext,
): PausableSteps<SeriesIds> {
  const { operator, left, right } = condition;
  if (operator === "AND" || operator === "OR") {
    const one = yield* findMatchingSeriesIdsPausable(left, context);
    yield;
    const two = yield* findMatchingSeriesIdsPausable(right, context);
    return yield* operator === "AND" ? intersectIdsInSteps(one, two) : unionIdsInSteps([one, two]);
  }
  const reversed = left.kind === "string";
  const name = reversed ? right : left;
  const value = reversed ? left : right;
  if (name.kind !== "reference") throw invalidComparison();
  switch (operator) {
    case "=":
    case "=~":
      return yield* seriesWith(name.name, tagValueMatcher(value), context);
    case "!=":
    case "!~": {
      const found = yield* seriesWith(name.name, tagValueMatcher(value), context);
      return yield* subtractIdsInSteps(yield* candidates(name.name, context), found);
    }
    default:
      throw invalidComparison();
  }
}

/** Returns the series that can satisfy a negated comparison of this tag. */
function* candidates(key: string, context: SeriesMatchContext): PausableSteps<SeriesIds> {
  const { needsTag = false } = context;
  return !needsTag || key === "_name" ? yield* all(context) : yield* withKey(key, context);
}

/** Returns the series that have the tag. */
function withKey(
  key: string,
  { index, view, measurement }: SeriesMatchContext,
): PausableSteps<SeriesIds> {
  return seriesWithMatchingValue(index.tagValues(view, measurement.id, key), () => true);
}

/** A test for tag values. `exact` is set if only that one value matches. */
interface Tester {
  readonly exact: string | undefined;
  readonly matches: (value: string) => boolean;
}

export function tagValueMatcher(operand: Expression): Tester {
  if (operand.kind === "string") {
    return { exact: operand.value, matches: (value) => value === operand.value };
  }
  if (operand.kind === "regex") {
    return { exact: undefined, matches: createRegexPredicate(operand.source) };
  }
  throw invalidComparison();
}

/** Returns a function that tests whether a text contains a match of the regular expression. */
export function createRegexPredicate(source: string): (text: string) => boolean {
  const pattern = compileCachedRegex(source);
  return (text) => pattern.matcher(text).find();
}

function* seriesWith(
  key: string,
  { exact, matches }: Tester,
  context: SeriesMatchContext,
): PausableSteps<SeriesIds> {
  const { index, view, measurement, needsTag = false } = context;
  if (key === "_name") return matches(measurement.name) ? yield* all(context) : emptySeriesIds;
  if (exact !== undefined && exact !== "") {
    return yield* index.seriesWithTag(view, measurement.id, { key, value: exact });
  }
  const sets: SeriesIds[] = [];
  if (matches("") && !needsTag) {
    sets.push(yield* subtractIdsInSteps(yield* all(context), yield* withKey(key, context)));
  }
  if (exact === undefined) {
    sets.push(yield* seriesWithMatchingValue(index.tagValues(view, measurement.id, key), matches));
  }
  return yield* unionIdsInSteps(sets);
}

function invalidComparison(): Error {
  return seriesError("INVALID_ARGUMENT", "invalid tag comparison operator");
}

/** Returns true if a condition refers to time. */
export function mentionsTime(condition: Expression | undefined): boolean {
  return (
    condition !== undefined &&
    someSubexpression(condition, (part) => {
      return part.kind === "reference" && part.name.toLowerCase() === "time";
    })
  );
}

/**
 * Removes equality comparisons with numbers and booleans, which InfluxDB 1.x ignores when it lists
 * series and tags.
 */
export function withoutFieldEqualities(condition: Expression | undefined): Expression | undefined {
  if (condition?.kind === "parens") return withoutFieldEqualities(condition.inner);
  if (condition?.kind !== "binary") return condition;
  const { operator, left, right } = condition;
  if (operator === "AND" || operator === "OR") {
    const one = withoutFieldEqualities(left);
    const two = withoutFieldEqualities(right);
    if (one === undefined || two === undefined) return one ?? two;
    return { ...condition, left: one, right: two };
  }
  const isValue = [left, right].some(({ kind }) => valueKinds.has(kind));
  return isValue && operator === "=" && !mentionsTime(condition) ? undefined : condition;
}

const valueKinds: ReadonlySet<Expression["kind"]> = new Set([
  "integer",
  "unsigned",
  "number",
  "boolean",
]);

/** Replaces comparisons of field values with false, as InfluxDB 1.x does when it counts series. */
export function withFieldComparisonsFalse(condition: Expression): Expression {
  if (condition.kind === "parens")
    return { ...condition, inner: withFieldComparisonsFalse(condition.inner) };
  if (condition.kind !== "binary" || mentionsTime(condition)) return condition;
  const { operator, left, right } = condition;
  if (operator === "AND" || operator === "OR") {
    return {
      ...condition,
      left: withFieldComparisonsFalse(left),
      right: withFieldComparisonsFalse(right),
    };
  }
  const isTagComparison = [left, right].some(({ kind }) => kind === "string" || kind === "regex");
  return isTagComparison && tagOperators.has(operator)
    ? condition
    : { kind: "boolean", value: false };
}

const tagOperators: ReadonlySet<string> = new Set(["=", "!=", "=~", "!~"]);
