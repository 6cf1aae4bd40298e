/**
 * Maps each kind of OTLP data point to line protocol fields. docs/guides/metrics.md has the table.
 */
import { invalid } from "./messages.ts";
import { doubleOf, integerOf, listIn, messageOf } from "./values.ts";
import type { Message } from "./values.ts";

/** The flag of a data point that marks the end of its series. */
const NO_RECORDED_VALUE = 1n;

/**
 * The fields of a line. A number is a float, possibly NaN or infinite; a string is already in line
 * protocol syntax.
 */
export type Fields = (readonly [name: string, value: number | string])[];

/**
 * Returns the fields for a data point whose protobuf message type is `type`. Throws
 * INVALID_ARGUMENT.
 */
export function fieldsOfPoint(point: Message, type: string): Fields {
  const flags = integerOf(point.get("flags"), "flags", "unsigned");
  if ((flags & NO_RECORDED_VALUE) !== 0n) return [["stale", "true"]];
  if (type === "NumberPoint") return [["value", numberOf(point)]];
  const totals: Fields = [["count", `${countOf(point.get("count"), "count")}u`]];
  for (const name of ["sum", "min", "max"]) {
    // Only a summary always has a sum, and protobuf leaves it out if it is 0.
    const isThere = point.has(name) || (name === "sum" && type === "SummaryPoint");
    if (isThere) totals.push([name, doubleOf(point.get(name), name)]);
  }
  if (type === "SummaryPoint") return totals.concat(quantilesOf(point));
  return totals.concat(type === "HistogramPoint" ? bucketsOf(point) : exponentialOf(point));
}

function numberOf(point: Message): number | string {
  if (point.has("asInt")) return `${integerOf(point.get("asInt"), "asInt", "signed")}i`;
  if (point.has("asDouble")) return doubleOf(point.get("asDouble"), "asDouble");
  throw invalid("a data point has neither asDouble nor asInt");
}

function countOf(value: unknown, name: string): bigint {
  return integerOf(value, name, "unsigned");
}

function quantilesOf(point: Message): Fields {
  return listIn(point, "quantileValues").map((each) => {
    const pair = messageOf(each, "quantileValues");
    const quantile = doubleOf(pair.get("quantile"), "quantile");
    const isValid = quantile >= 0 && quantile <= 1;
    if (!isValid) throw invalid(`quantile is ${quantile}: expected 0 to 1`);
    return [`quantile_${quantile}`, doubleOf(pair.get("value"), "value")];
  });
}

/** Returns a field for each histogram bucket. The counts are cumulative, as in Prometheus. */
function bucketsOf(point: Message): Fields {
  const counts = listIn(point, "bucketCounts");
  const bounds = listIn(point, "explicitBounds").map((each) => doubleOf(each, "explicitBounds"));
  if (counts.length !== bounds.length + 1 && counts.length + bounds.length > 0) {
    throw invalid(`bucketCounts has ${counts.length} items: expected ${bounds.length + 1}`);
  }
  if (bounds.some((bound, at) => Number.isNaN(bound) || bound <= (bounds[at - 1] ?? NaN))) {
    throw invalid("explicitBounds must ascend");
  }
  let total = 0n;
  return counts.map((count, at) => {
    total += countOf(count, "bucketCounts");
    return [`le_${String(bounds[at] ?? Infinity).replace("Infinity", "inf")}`, `${total}u`];
  });
}

/**
 * Returns the fields of an exponential histogram. The bucket counts are stored as JSON strings: the
 * bounds change with the scale, so one field per bucket would soon exceed the field limit.
 */
function exponentialOf(point: Message): Fields {
  const fields: Fields = [
    ["scale", `${integerOf(point.get("scale"), "scale", "signed")}i`],
    ["zero_count", `${countOf(point.get("zeroCount"), "zeroCount")}u`],
    ["zero_threshold", doubleOf(point.get("zeroThreshold"), "zeroThreshold")],
  ];
  for (const side of ["positive", "negative"]) {
    const buckets = messageOf(point.get(side), side);
    const counts = listIn(buckets, "bucketCounts").map((each) => countOf(each, "bucketCounts"));
    fields.push(
      [`${side}_offset`, `${integerOf(buckets.get("offset"), "offset", "signed")}i`],
      [`${side}_counts`, `"[${counts.join(",")}]"`],
    );
  }
  return fields;
}
