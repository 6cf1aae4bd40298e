/**
 * Decides under which names a reader sees stored metrics and tags. Classic Prometheus names cannot
 * have characters such as dots, which OTLP and line protocol use, so these become underscores.
 */
import { nameLabel, tagKeyToLabelName } from "../../../models/series/catalog/metric-mapping.ts";

export interface NameScheme {
  metricName(stored: string): string;
  labelNames(tagKey: string): readonly string[];
  /** Whether `job` and `instance` are derived from OpenTelemetry's service attributes. */
  readonly derivesTarget: boolean;
  /** Whether a selector may also give the stored name of a metric. */
  readonly acceptsStoredName: boolean;
}

/** Returns the scheme for a measurement that has these tag keys. */
export type NameSchemeChooser = (tagKeys: readonly string[]) => NameScheme;

export function escapeMetricName(stored: string): string {
  return stored.replaceAll(/[^\w:]|^(?=\d)/gu, "_");
}

function escapeLabelName(stored: string): string {
  return stored.replaceAll(/\W|^(?=\d)/gu, "_");
}

export const storedNames: NameScheme = {
  metricName: (stored) => stored,
  labelNames: (tagKey) => [tagKeyToLabelName(tagKey)],
  derivesTarget: false,
  acceptsStoredName: true,
};

export const escapedNames: NameScheme = {
  metricName: escapeMetricName,
  labelNames: (tagKey) => [escapeLabelName(tagKeyToLabelName(tagKey))],
  derivesTarget: false,
  acceptsStoredName: false,
};

/**
 * Returns the names that PromQL sees. A label is escaped unless the query spells its stored name,
 * so that both spellings work in matchers and in clauses such as `by`. Only remote write stores the
 * tag `__name__`, and its names are never changed.
 */
export function promqlNames(spelledLabels: ReadonlySet<string>): NameSchemeChooser {
  const translated: NameScheme = {
    metricName: escapeMetricName,
    labelNames(tagKey) {
      const stored = tagKeyToLabelName(tagKey);
      const escaped = escapeLabelName(stored);
      if (stored === escaped || !spelledLabels.has(stored)) return [escaped];
      return spelledLabels.has(escaped) ? [stored, escaped] : [stored];
    },
    derivesTarget: true,
    acceptsStoredName: true,
  };
  return (tagKeys) => (tagKeys.includes(nameLabel) ? storedNames : translated);
}
