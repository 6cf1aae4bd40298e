/**
 * Maps each kind of OTLP data point to line protocol fields. docs/guides/metrics.md has the table.
 */
import { otlpFieldPrefix, staleField } from "../../../../models/series/catalog/metric-mapping.ts";
import { invalidOtlpError } from "./messages.ts";
import { asDouble, asInteger, readRepeatedField, asMessage } from "./values.ts";
import type { OtlpMessage } from "./values.ts";

/** The flag of a data point that marks the end of its series. */
const NO_RECORDED_VALUE = 1n;

/**
 * The fields of a line. A number is a float, possibly NaN or infinite; a string is already in line
 * protocol syntax.
 */
export type LineFields = (readonly [name: string, value: number | string])[];

/**
 * Returns the fields for a data point whose protobuf message type is `type`. Throws
 * INVALID_ARGUMENT.
 */
export function fieldsOfPoint(point: OtlpMessage, type: string): LineFields {
  const flags = asInteger(point.get("flags"), "flags", "unsigned");
  if ((flags & NO_RECORDED_VALUE) !== 0n) return [[staleField, "true"]];
  if (type === "NumberPoint") return numberOf(point);
  const totals: LineFields = [["count", `${countOf(point.get("count"), "count")}u`]];
  for (const name of ["sum", "min", "max"]) {
    // Treat a summary's missing sum as 0, which protobuf omits. In other point types the sum is
    // optional.
    const isThere = point.has(name) || (name === "sum" && type === "SummaryPoint");
    if (isThere) totals.push([name, asDouble(point.get(name), name)]);
  }
  if (type === "SummaryPoint") return totals.concat(quantilesOf(point));
  return totals.concat(type === "HistogramPoint" ? bucketsOf(point) : exponentialOf(point));
}

function numberOf(point: OtlpMessage): LineFields {
  if (point.has("asInt")) {
    const value = asInteger(point.get("asInt"), "asInt", "signed");
    const field = ["value", `${value}i`] as const;
    // `value` can be a float field, now or later, and then rounds this integer.
    const fitsFloat = BigInt(Number(value)) === value;
    return fitsFloat ? [field] : [field, [`${otlpFieldPrefix}exact_value`, `${value}i`]];
  }
  if (point.has("asDouble")) return [["value", asDouble(point.get("asDouble"), "asDouble")]];
  throw invalidOtlpError("a data point has neither asDouble nor asInt");
}

function countOf(value: unknown, name: string): bigint {
  return asInteger(value, name, "unsigned");
}

function quantilesOf(point: OtlpMessage): LineFields {
  return readRepeatedField(point, "quantileValues").map((each) => {
    const pair = asMessage(each, "quantileValues");
    const quantile = asDouble(pair.get("quantile"), "quantile");
    const isValid = quantile >= 0 && quantile <= 1;
    if (!isValid) throw invalidOtlpError(`quantile is ${quantile}: expected 0 to 1`);
    return [`quantile_${quantile}`, asDouble(pair.get("value"), "value")];
  });
}

/** Returns a field for each histogram bucket. The counts are cumulative, as in Prometheus. */
function bucketsOf(point: OtlpMessage): LineFields {
  const counts = readRepeatedField(point, "bucketCounts");
  const bounds = readRepeatedField(point, "explicitBounds").map((each) =>
    asDouble(each, "explicitBounds"),
  );
  if (counts.length !== bounds.length + 1 && counts.length + bounds.length > 0) {
    throw invalidOtlpError(
      `bucketCounts has ${counts.length} items: expected ${bounds.length + 1}`,
    );
  }
  if (bounds.some((bound, at) => Number.isNaN(bound) || bound <= (bounds[at - 1] ?? NaN))) {
    throw invalidOtlpError("explicitBounds must ascend");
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
function exponentialOf(point: OtlpMessage): LineFields {
  const fields: LineFields = [
    ["scale", `${asInteger(point.get("scale"), "scale", "signed")}i`],
    ["zero_count", `${countOf(point.get("zeroCount"), "zeroCount")}u`],
    ["zero_threshold", asDouble(point.get("zeroThreshold"), "zeroThreshold")],
  ];
  for (const side of ["positive", "negative"]) {
    const buckets = asMessage(point.get(side), side);
    const counts = readRepeatedField(buckets, "bucketCounts").map((each) =>
      countOf(each, "bucketCounts"),
    );
    fields.push(
      [`${side}_offset`, `${asInteger(buckets.get("offset"), "offset", "signed")}i`],
      [`${side}_counts`, `"[${counts.join(",")}]"`],
    );
  }
  return fields;
}
