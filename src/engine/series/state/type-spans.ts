/**
 * Splits the time range of a write where field types change. A SELECT gives each field one type and
 * omits incompatible values, so a reader that needs all values must query each span separately.
 */
import type { SelectDataSource, FieldTypeTimeRange } from "../../../influxql/select-data-source.ts";
import type { Catalog } from "../../../models/series/catalog/catalog.ts";
import type { Measurement } from "../../../models/series/catalog/measurement.ts";
import { SECOND_NS } from "../../../models/series/catalog/series-time.ts";
import {
  fieldIdsInGroup,
  shardGroupsBetween,
} from "../../../models/series/catalog/shard-groups.ts";
import type { WriteBatch } from "../../../models/series/lines/write-batch.ts";
import type { ReadView } from "../../../store/base-tree.ts";

/** An inclusive time range in nanoseconds. */
export interface StableFieldTypesTimeRange {
  readonly from: bigint;
  readonly to: bigint;
}

/** An inclusive time range in seconds. */
interface Seconds {
  from: number;
  to: number;
}

/**
 * Returns the time ranges within which no field changes its type, in time order. There is a single
 * range if no type changes.
 */
export function splitAtFieldTypeChanges(
  batches: readonly WriteBatch[],
  { view, catalog }: { readonly view: ReadView; readonly catalog: Catalog },
): readonly StableFieldTypesTimeRange[] {
  const ends = new Set<number>();
  const all = { from: Infinity, to: -Infinity };
  for (const batch of batches) {
    for (const [id, span] of secondsOf(batch)) {
      all.from = Math.min(all.from, span.from);
      all.to = Math.max(all.to, span.to);
      const measurement = catalog.measurementById(id);
      if (measurement === undefined) continue;
      for (const end of changesIn(view, measurement, { ...span, policyId: batch.policyId })) {
        ends.add(end);
      }
    }
  }
  if (all.from > all.to) return [];
  const starts = [all.from, ...[...ends].sort((a, b) => a - b)];
  return starts.map((from, i) => {
    const next = starts[i + 1] ?? all.to + 1;
    return { from: BigInt(from) * SECOND_NS, to: BigInt(next) * SECOND_NS - 1n };
  });
}

/** Restricts a data source to the points in a time range. */
export function restrictDataToTimeRange(
  data: SelectDataSource,
  span: StableFieldTypesTimeRange,
): SelectDataSource {
  const clip = ({
    from = span.from,
    to = span.to,
  }: FieldTypeTimeRange): StableFieldTypesTimeRange => ({
    from: from > span.from ? from : span.from,
    to: to < span.to ? to : span.to,
  });
  return {
    policyId: (database, policy) => data.policyId(database, policy),
    measurementNames: (policyId, matches) => data.measurementNames(policyId, matches),
    measurement: (policyId, name, range = {}) => data.measurement(policyId, name, clip(range)),
    allSeries: (measurement) => data.allSeries(measurement),
    seriesWithTag: (measurement, key, value) => data.seriesWithTag(measurement, key, value),
    tagValues: (measurement, key) => data.tagValues(measurement, key),
    tagsOf: (measurement, seriesId) => data.tagsOf(measurement, seriesId),
    scan: (location, fieldIds, range) =>
      data.scan(location, fieldIds, { ...range, ...clip(range) }),
  };
}

/** The first and the last second of each measurement's points. */
function secondsOf({ rows, measurementIds, seconds }: WriteBatch): ReadonlyMap<number, Seconds> {
  const spans = new Map<number, Seconds>();
  for (let row = 0; row < rows; row++) {
    const id = measurementIds[row] as number;
    const second = seconds[row] as number;
    const span = spans.get(id);
    if (span === undefined) spans.set(id, { from: second, to: second });
    else if (second < span.from) span.from = second;
    else if (second > span.to) span.to = second;
  }
  return spans;
}

/** Yields the times, in seconds, at which the type of some field changes. */
function* changesIn(
  view: ReadView,
  measurement: Measurement,
  span: Seconds & { readonly policyId: number },
): Generator<number, void, undefined> {
  const mixed = new Map<number, string>();
  for (const field of measurement.newestFields) {
    const forms = measurement.variantsOf(field.name);
    if (forms.length === 1 || field.isSet === true) continue;
    for (const { id } of forms) mixed.set(id, field.name);
  }
  if (mixed.size === 0) return;
  const types = new Map<string, number>();
  for (const group of shardGroupsBetween(view, span.policyId, span)) {
    let isChanged = false;
    for (const id of fieldIdsInGroup(view, group, measurement)) {
      const name = mixed.get(id);
      if (name === undefined) continue;
      isChanged ||= (types.get(name) ?? id) !== id;
      types.set(name, id);
    }
    if (isChanged) yield group.from;
  }
}
