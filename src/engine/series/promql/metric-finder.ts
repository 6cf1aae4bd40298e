/** Finds the stored metrics and series that match a selector, in the catalog and the tag index. */
import { CronosError } from "../../../base/errors.ts";
import { memoize } from "../../../base/maps.ts";
import { StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type {
  MeasurementInfo,
  SelectDataSource,
  Tags,
} from "../../../influxql/select-data-source.ts";
import type { MeasurementReadSpec } from "../../../influxql/shard-point-reader.ts";
import type { Measurement } from "../../../models/series/catalog/measurement.ts";
import {
  exponentialBucketsField,
  mayHoldMetric,
  metricsOfMeasurement,
  nameLabel,
  nonFiniteFieldOf,
  staleField,
} from "../../../models/series/catalog/metric-mapping.ts";
import type { StoredMetric } from "../../../models/series/catalog/metric-mapping.ts";
import { fieldTypeCodes, fieldTypeName } from "../../../models/series/columns/field-type.ts";
import {
  intersectIdsInSteps,
  subtractIdsInSteps,
} from "../../../models/series/index/series-id-steps.ts";
import { SeriesIdUnion } from "../../../models/series/index/series-id-union.ts";
import type { SeriesIds } from "../../../models/series/index/series-ids.ts";
import type { LabelMatcher } from "../../../promql/labels.ts";
import { labelValueFrom, MetricLabeler } from "./metric-labeler.ts";
import { escapeMetricName } from "./name-scheme.ts";
import type { NameSchemeChooser } from "./name-scheme.ts";

/** Up to this many series, checking their tags is cheaper than reading all values of a tag. */
const CHECKED_SERIES_MAX = 2048;
const REMEMBERED_VALUES_MAX = 4096;

export interface MetricScope {
  readonly data: SelectDataSource;
  readonly policyId: number;
  readonly measurements: () => Iterable<Measurement>;
  readonly mayRead: (measurement: string) => boolean;
  readonly names: NameSchemeChooser;
  /** Without it, a selector of an exponential histogram's buckets finds nothing. */
  readonly refusesNativeHistograms?: boolean;
}

export interface FoundMetric extends StoredMetric {
  readonly measurement: MeasurementInfo;
  readonly labeler: MetricLabeler;
  /** Reads three columns: the finite value, the non-finite value and the staleness marker. */
  readonly spec: MeasurementReadSpec;
}

export interface FoundSeries {
  readonly metric: FoundMetric;
  readonly id: number;
  readonly tags: Tags;
}

export class MetricFinder {
  readonly #scope: MetricScope;
  readonly #matchers: readonly LabelMatcher[];
  readonly #exactName: string | undefined;

  constructor(scope: MetricScope, matchers: readonly LabelMatcher[]) {
    this.#scope = scope;
    this.#matchers = matchers.map(withRememberedResults);
    this.#exactName = matchers.find(
      (each) => each.name === nameLabel && each.operator === "=",
    )?.value;
  }

  /** Yields the metrics that can have matching series, and undefined where the caller may pause. */
  *metrics(): Generator<FoundMetric | undefined, void, undefined> {
    const meter = new StepMeter();
    let isNative = false;
    let hasFloats = false;
    for (const measurement of this.#scope.measurements()) {
      if (meter.add(measurement.name.length)) yield;
      if (!this.#mayHold(measurement.name) || !this.#scope.mayRead(measurement.name)) continue;
      isNative ||= this.#namesNativeHistogram(measurement);
      for (const metric of this.#metricsOf(measurement)) {
        hasFloats ||= metric !== undefined;
        yield metric;
      }
    }
    if (!isNative || hasFloats || this.#scope.refusesNativeHistograms !== true) return;
    const state = `${this.#exactName} is an exponential histogram, and native histograms are not supported`;
    throw new CronosError(
      "INVALID_ARGUMENT",
      `${state}: query its _sum and _count, or send explicit buckets`,
    );
  }

  /** Returns ids that include those of all matching series. matching() checks them. */
  *candidates({ measurement, labeler }: FoundMetric): Steps<SeriesIds> {
    const { data } = this.#scope;
    const others: [string, LabelMatcher][] = [];
    let ids: SeriesIds | undefined;
    for (const matcher of this.#matchers) {
      const origin = labeler.originOf(matcher.name);
      if (origin.kind !== "tag") continue;
      const { operator, literals } = matcher;
      if (operator.startsWith("=") && literals?.includes("") === false) {
        const union = new SeriesIdUnion();
        for (const value of literals) {
          union.add(yield* data.seriesWithTag(measurement, origin.key, value));
          yield;
        }
        const found = yield* union.finish();
        ids = ids === undefined ? found : yield* intersectIdsInSteps(ids, found);
        yield;
      } else others.push([origin.key, matcher]);
    }
    ids ??= yield* data.allSeries(measurement);
    for (const [key, matcher] of others) {
      if (ids.length <= CHECKED_SERIES_MAX) break;
      // The index does not list the series that lack a tag, so collect those that differ from them.
      const matchesMissing = matcher.matches("");
      const union = new SeriesIdUnion();
      for (const entry of data.tagValues(measurement, key)) {
        if (entry && matcher.matches(entry.value) !== matchesMissing) union.add(entry.series());
        yield;
      }
      const differing = yield* union.finish();
      ids = yield* (matchesMissing ? subtractIdsInSteps : intersectIdsInSteps)(ids, differing);
    }
    return ids;
  }

  /** Returns whether checking the tags of so many candidates costs less than reading a tag's values. */
  isFew({ labeler }: FoundMetric, candidates: number): boolean {
    const isSelection = this.#matchers.some(({ name }) => labeler.originOf(name).kind === "tag");
    return isSelection && candidates <= CHECKED_SERIES_MAX;
  }

  matching(metric: FoundMetric, id: number): FoundSeries | undefined {
    const tags = this.#scope.data.tagsOf(metric.measurement, id);
    for (const matcher of this.#matchers) {
      const origin = metric.labeler.originOf(matcher.name);
      if (!matcher.matches(labelValueFrom(origin, tags))) return undefined;
    }
    return { metric, id, tags };
  }

  #namesNativeHistogram(measurement: Measurement): boolean {
    if (measurement.field(exponentialBucketsField)?.type !== fieldTypeCodes.string) return false;
    const name = this.#exactName?.replace(/_bucket$/, "");
    return name === measurement.name || name === escapeMetricName(measurement.name);
  }

  #mayHold(measurement: string): boolean {
    const name = this.#exactName;
    if (name === undefined || mayHoldMetric(measurement, name)) return true;
    return mayHoldMetric(escapeMetricName(measurement), name);
  }

  #allowsName(name: string): boolean {
    return this.#matchers.every((each) => each.name !== nameLabel || each.matches(name));
  }

  *#metricsOf(stored: Measurement): Generator<FoundMetric | undefined, void, undefined> {
    const { data, policyId, names } = this.#scope;
    const measurement = data.measurement(policyId, stored.name);
    if (measurement?.measurementId !== stored.id) return;
    for (const own of metricsOfMeasurement(stored.name, fieldTypesOf(stored))) {
      yield;
      // Check both possible names first, because the tag keys may have to be read from disk.
      if (!this.#allowsName(own.name) && !this.#allowsName(escapeMetricName(own.name))) continue;
      const scheme = names(measurement.tagKeys);
      const keepsName = scheme.acceptsStoredName && own.name === this.#exactName;
      const metric = keepsName ? own : { ...own, name: scheme.metricName(own.name) };
      const labeler = new MetricLabeler(metric, measurement.tagKeys, scheme);
      const isPossible = this.#matchers.every((matcher) => {
        const origin = labeler.originOf(matcher.name);
        return origin.kind !== "constant" || matcher.matches(origin.value);
      });
      if (!isPossible) continue;
      yield { ...metric, measurement, labeler, spec: readSpecOf(stored, own.field, policyId) };
    }
  }
}

/** Many series share a label value, and regular expressions are slow. */
function withRememberedResults(matcher: LabelMatcher): LabelMatcher {
  if (matcher.literals !== undefined) return matcher;
  const matches = memoize(REMEMBERED_VALUES_MAX, (text) => matcher.matches(text));
  return { ...matcher, matches };
}

function fieldTypesOf(measurement: Measurement): (readonly [string, string])[] {
  return measurement.newestFields
    .flatMap((field) => (field.isSet === true ? field : measurement.variantsOf(field.name)))
    .map(({ name, type }) => [name, fieldTypeName(type)]);
}

function readSpecOf(
  measurement: Measurement,
  field: string,
  policyId: number,
): MeasurementReadSpec {
  const slots = [
    { name: field, type: "float" },
    { name: nonFiniteFieldOf(field), type: "string" },
    { name: staleField, type: "boolean" },
  ] as const;
  const fields = slots.flatMap(({ name }) => {
    const forms = measurement.variantsOf(name);
    return forms[0] !== undefined && forms.length > 1 ? [{ ...forms[0], forms }] : forms;
  });
  const types = new Map(slots.map(({ name, type }) => [name, type]));
  const columns = { fields: types, tags: new Set<string>() };
  return { policyId, measurementId: measurement.id, fields, columns, slots, condition: undefined };
}
