/**
 * Evaluates the condition of SHOW MEASUREMENTS. As in InfluxDB 1.x, each comparison applies to the
 * measurement as a whole: = and =~ hold if any series has a matching tag value, and != and !~ hold
 * if the tag exists and no value matches.
 */
import type { BinaryExpression, Expression } from "../../../influxql/ast.ts";
import type { Measurement } from "../../../models/series/catalog/measurement.ts";
import { seriesError } from "../../../models/series/catalog/series-error.ts";
import { findMatchingSeriesIdsPausable, tagValueMatcher } from "./match-series.ts";
import type { SeriesStatementContext } from "./statement-context.ts";
import type { PausableSteps } from "./steps.ts";

export function* matchMeasurement(
  condition: Expression | undefined,
  measurement: Measurement,
  state: SeriesStatementContext,
): PausableSteps<boolean> {
  if (condition === undefined) return true;
  if (condition.kind === "parens") {
    return yield* matchMeasurement(condition.inner, measurement, state);
  }
  if (condition.kind !== "binary") {
    const matchContext = {
      index: state.models.index,
      view: state.view,
      measurement,
      needsTag: true,
    };
    return (yield* findMatchingSeriesIdsPausable(condition, matchContext)).length > 0;
  }
  const { operator, left, right } = condition;
  if (operator !== "AND" && operator !== "OR") return yield* compare(condition, measurement, state);
  const isLeft = yield* matchMeasurement(left, measurement, state);
  yield;
  const isRight = yield* matchMeasurement(right, measurement, state);
  return operator === "AND" ? isLeft && isRight : isLeft || isRight;
}

function* compare(
  { operator, left, right }: BinaryExpression,
  measurement: Measurement,
  { models, view }: SeriesStatementContext,
): PausableSteps<boolean> {
  if (left.kind !== "reference") throw refusal(`left side of '${operator}' must be a tag key`);
  if (!["=", "!=", "=~", "!~"].includes(operator)) throw refusal("invalid tag comparison operator");
  if (right.kind !== "string" && right.kind !== "regex") {
    throw refusal(`right side of '${operator}' must be a tag value string`);
  }
  const { matches } = tagValueMatcher(right);
  const isNegated = operator === "!=" || operator === "!~";
  if (left.name === "_name") return matches(measurement.name) !== isNegated;
  let hasTag = false;
  for (const entry of models.index.tagValues(view, measurement.id, left.name)) {
    if (entry === undefined) yield;
    else if (matches(entry.value)) return !isNegated;
    else hasTag = true;
  }
  return isNegated && hasTag;
}

function refusal(message: string): Error {
  return seriesError("INVALID_ARGUMENT", message);
}
