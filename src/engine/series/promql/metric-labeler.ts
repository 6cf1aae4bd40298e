/** Maps the tags of a stored series to the labels that it has as one metric of its measurement. */
import { pushToMapList } from "../../../base/maps.ts";
import type { Tags } from "../../../influxql/select-data-source.ts";
import { nameLabel } from "../../../models/series/catalog/metric-mapping.ts";
import type { StoredMetric } from "../../../models/series/catalog/metric-mapping.ts";
import { labelValue } from "../../../promql/labels.ts";
import type { Labels } from "../../../promql/labels.ts";
import type { NameScheme } from "./name-scheme.ts";

/** Where the value of a label comes from. */
export type LabelOrigin =
  | { readonly kind: "constant"; readonly value: string }
  | { readonly kind: "tag"; readonly key: string }
  | { readonly kind: "computed"; readonly compute: (tags: Tags) => string };

const missing: LabelOrigin = { kind: "constant", value: "" };

export class MetricLabeler {
  /** The sorted names of all labels that a series of the metric can have. */
  readonly names: readonly string[];
  readonly #origins = new Map<string, LabelOrigin>();
  readonly #metricName: string;
  readonly #keepsTags: boolean;

  constructor(metric: StoredMetric, tagKeys: readonly string[], scheme: NameScheme) {
    const keysByLabel = new Map<string, string[]>();
    for (const key of tagKeys) {
      for (const name of scheme.labelNames(key)) pushToMapList(keysByLabel, name, key);
    }
    for (const [name, keys] of keysByLabel) this.#origins.set(name, joinedTags(keys, ";"));
    if (scheme.derivesTarget) this.#deriveTarget(tagKeys);
    const { name, label } = metric;
    this.#origins.set(nameLabel, { kind: "constant", value: name });
    if (label) this.#origins.set(label.name, { kind: "constant", value: label.value });
    this.names = [...this.#origins.keys()].toSorted();
    this.#metricName = name;
    this.#keepsTags =
      this.names.length === tagKeys.length &&
      this.names.every((each, at) => {
        return each === tagKeys[at] && (each === nameLabel || this.originOf(each).kind === "tag");
      });
  }

  originOf(name: string): LabelOrigin {
    return this.#origins.get(name) ?? missing;
  }

  /** Returns `tags` itself if they already are the labels, as they are after remote write. */
  labelsOf(tags: Tags): Labels {
    if (this.#keepsTags && labelValue(tags, nameLabel) === this.#metricName) return tags;
    const labels: [string, string][] = [];
    for (const name of this.names) {
      const value = labelValueFrom(this.originOf(name), tags);
      if (value !== "") labels.push([name, value]);
    }
    return labels;
  }

  /** Follows OpenTelemetry's specification of compatibility with Prometheus. */
  #deriveTarget(tagKeys: readonly string[]): void {
    if (tagKeys.includes("service.name")) {
      const keys = ["service.namespace", "service.name"].filter((key) => tagKeys.includes(key));
      this.#addFallback("job", joinedTags(keys, "/"));
    }
    const key = "service.instance.id";
    if (tagKeys.includes(key)) this.#addFallback("instance", { kind: "tag", key });
  }

  #addFallback(name: string, fallback: LabelOrigin): void {
    const own = this.originOf(name);
    const compute = (tags: Tags) => labelValueFrom(own, tags) || labelValueFrom(fallback, tags);
    this.#origins.set(name, own === missing ? fallback : { kind: "computed", compute });
  }
}

export function labelValueFrom(origin: LabelOrigin, tags: Tags): string {
  if (origin.kind === "tag") return labelValue(tags, origin.key);
  return origin.kind === "constant" ? origin.value : origin.compute(tags);
}

function joinedTags(keys: readonly string[], separator: string): LabelOrigin {
  if (keys.length === 1) return { kind: "tag", key: keys[0] as string };
  const compute = (tags: Tags) =>
    keys.flatMap((key) => labelValue(tags, key) || []).join(separator);
  return { kind: "computed", compute };
}
