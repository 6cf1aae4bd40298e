/**
 * Determines the fields of a measurement in a time span. As in InfluxDB 1.x, they are the fields of
 * the span's shard groups. If a field has several types in those groups, the type with the highest
 * precedence is used.
 */
import type { FieldInfo, FieldTypeTimeRange } from "../../../influxql/select-data-source.ts";
import type { Field, Measurement } from "../../../models/series/catalog/measurement.ts";
import { toEpochSeconds } from "../../../models/series/catalog/series-time.ts";
import {
  allTimeRangeInSeconds,
  ShardGroupsInTimeRange,
} from "../../../models/series/catalog/shard-groups.ts";
import type { ShardGroupCache } from "../../../models/series/catalog/shard-groups.ts";
import { highestPrecedenceType } from "../../../models/series/columns/field-type.ts";
import type { ReadView } from "../../../store/base-tree.ts";

export interface PolicyTimeRange extends FieldTypeTimeRange {
  readonly policyIds: readonly number[];
}

export function shardGroupsInRange(
  view: ReadView,
  { policyIds, from, to }: PolicyTimeRange,
  cache?: ShardGroupCache,
): ShardGroupsInTimeRange {
  return new ShardGroupsInTimeRange(view, {
    cache,
    policyIds,
    from: from === undefined ? allTimeRangeInSeconds.from : toEpochSeconds(from),
    to: to === undefined ? allTimeRangeInSeconds.to : toEpochSeconds(to),
  });
}

/** Returns the fields that have points in the time range, with their types in that range. */
export function fieldsInTimeRange(
  measurement: Measurement,
  span: ShardGroupsInTimeRange,
): readonly FieldInfo[] {
  const there = span.fieldsOf(measurement);
  const { newestFields } = measurement;
  if (there === undefined && newestFields === measurement.fields) return newestFields;
  return newestFields.flatMap((field) => {
    const forms = measurement.variantsOf(field.name);
    const inSpan = forms.filter(({ id }) => there?.has(id) ?? true);
    if (inSpan.length === 0) return [];
    if (forms.length === 1) return [field];
    const type =
      field.isSet === true ? field.type : highestPrecedenceType(inSpan.map((each) => each.type));
    return [{ ...field, type, forms }];
  });
}

/**
 * Returns one entry for each type that a field has in the time range. A field with only one type is
 * included even if it has no points.
 */
export function fieldTypesInTimeRange(
  measurement: Measurement,
  span: ShardGroupsInTimeRange,
): readonly Field[] {
  const { newestFields } = measurement;
  const isPlain = ({ name, isSet }: Field): boolean => {
    return isSet === true || measurement.variantsOf(name).length === 1;
  };
  if (newestFields.every(isPlain)) return newestFields;
  const there = span.fieldsOf(measurement);
  return newestFields.flatMap((field) => {
    if (isPlain(field)) return [field];
    return measurement.variantsOf(field.name).filter(({ id }) => there?.has(id) ?? true);
  });
}
