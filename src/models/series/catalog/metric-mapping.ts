/**
 * Defines how the fields of a measurement appear as Prometheus metrics, whichever protocol wrote
 * them. docs/guides/metrics.md has the table.
 */

/** The measurement of Prometheus series that have no name. */
export const namelessMeasurement = "prom_metric_not_specified";
/** The boolean field that marks the end of all metrics of a series. */
export const staleField = "stale";
/** The prefix of fields that describe an OTLP data point, and are not metrics themselves. */
export const otlpFieldPrefix = "otel.";
/** A field that only OTLP's exponential histograms have. Their buckets are no metrics. */
export const exponentialBucketsField = "positive_counts";
/** The tag of series whose points are OTLP deltas. */
export const deltaTag = ["otel.temporality", "delta"] as const;

export const nameLabel = "__name__";

/** A tag cannot be named `time`, so that label is stored under a name that Prometheus reserves. */
const timeTag = "__time__";
const nonFiniteSuffix = "_nonfinite";
const nonFiniteValues: ReadonlyMap<unknown, number> = new Map([
  ["NaN", Number.NaN],
  ["+Inf", Infinity],
  ["-Inf", -Infinity],
]);
const numberTypes: ReadonlySet<string> = new Set(["float", "integer", "unsigned"]);

export interface StoredMetric {
  /** The value of the label `__name__`, or "" if the metric has no name. */
  readonly name: string;
  readonly field: string;
  /** The label that the field's name implies: `le` or `quantile`. */
  readonly label?: { readonly name: string; readonly value: string };
}

export function labelNameToTagKey(name: string): string {
  return name === "time" ? timeTag : name;
}

export function tagKeyToLabelName(key: string): string {
  return key === timeTag ? "time" : key;
}

/**
 * Returns the string field that holds the NaN and infinite samples of a field. A float field has
 * only finite values, because JSON cannot express the others.
 */
export function nonFiniteFieldOf(field: string): string {
  return field + nonFiniteSuffix;
}

/** Formats a sample as a field of line protocol. `field` must already be escaped. */
export function formatSampleField(field: string, value: number): string {
  if (Number.isFinite(value)) return `${field}=${Object.is(value, -0) ? "-0" : value}`;
  const text = Number.isNaN(value) ? "NaN" : value > 0 ? "+Inf" : "-Inf";
  return `${nonFiniteFieldOf(field)}="${text}"`;
}

/** Returns the number that a value of a nonFiniteFieldOf() field stands for. */
export function parseNonFinite(value: unknown): number | undefined {
  return nonFiniteValues.get(value);
}

/** Returns the metrics of a measurement, given the names and type names of its fields. */
export function metricsOfMeasurement(
  measurement: string,
  fields: readonly (readonly [name: string, type: string])[],
): StoredMetric[] {
  const numeric = new Set<string>();
  for (const [name, type] of fields) {
    if (name.startsWith(otlpFieldPrefix)) continue;
    if (numberTypes.has(type)) numeric.add(name);
    else if (type === "string" && name.endsWith(nonFiniteSuffix)) {
      numeric.add(name.slice(0, -nonFiniteSuffix.length));
    }
  }
  if (numeric.size === 0 && fields.some(([name]) => name === staleField)) numeric.add("value");
  return Array.from(numeric, (field) => metricOf(measurement, field, numeric.has("count")));
}

function metricOf(measurement: string, field: string, hasCount: boolean): StoredMetric {
  if (field === "value") {
    return { name: measurement === namelessMeasurement ? "" : measurement, field };
  }
  const [, name, bound] = /^(le|quantile)_(-?(?:inf|\d[\d.e+-]*))$/.exec(field) ?? [];
  if (!hasCount || name === undefined || bound === undefined) {
    return { name: `${measurement}_${field}`, field };
  }
  const label = { name, value: bound.replace(/^inf/, "+Inf").replace("inf", "Inf") };
  return { name: name === "le" ? `${measurement}_bucket` : measurement, field, label };
}

/** Returns the function that combines a field of two deltas, or undefined if it has none. */
export function deltaCombinerOf(field: string): ((a: number, b: number) => number) | undefined {
  if (field === "min" || field === "max") return Math[field];
  return isAdditiveField(field) ? (a, b) => a + b : undefined;
}

/** Returns whether the field of a delta is an increase, and not a value such as the minimum. */
export function isAdditiveField(field: string): boolean {
  return /^(?:value|count|sum|zero_count|le_.+)$/.test(field);
}

/** Returns whether measurementsOfMetric() yields the measurement. */
export function mayHoldMetric(measurement: string, name: string): boolean {
  if (name === "") return measurement === namelessMeasurement;
  return (name[measurement.length] ?? "_") === "_" && name.startsWith(measurement);
}

/** Yields the names of the measurements that can hold a metric, longest first. */
export function* measurementsOfMetric(name: string): Generator<string, void, undefined> {
  yield name === "" ? namelessMeasurement : name;
  for (let at = name.lastIndexOf("_"); at > 0; at = name.lastIndexOf("_", at - 1)) {
    yield name.slice(0, at);
  }
}
