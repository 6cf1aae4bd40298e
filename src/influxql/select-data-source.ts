/**
 * The interface through which the executor reads names, fields, tags and points. It presents one
 * consistent state of the database for the duration of a query.
 */
import type { Steps } from "../base/steps.ts";
import type { TagEntries } from "../models/series/index/tag-entries.ts";
import type { FieldType } from "../models/series/columns/field-type.ts";
import type {
  PointBatch,
  ScanRange,
  SeriesLocation,
} from "../models/series/columns/series-scan.ts";

export interface FieldInfo {
  readonly name: string;
  /** The field's id, which is unique within its measurement. */
  readonly id: number;
  /** The field's type. If it has several in the requested range, the highest precedence wins. */
  readonly type: FieldType;
  /** The type variants of a field that has values of several types, newest first. */
  readonly forms?: readonly FieldTypeVariant[];
  /**
   * Whether the type was set explicitly, so that even values that a cast would omit are converted.
   */
  readonly isSet?: boolean;
}

/** One type variant of a field, which is stored under its own id. */
export interface FieldTypeVariant {
  readonly id: number;
  readonly type: FieldType;
}

/**
 * The inclusive time range, in nanoseconds, that determines field types. Both ends are optional.
 */
export interface FieldTypeTimeRange {
  readonly from?: bigint | undefined;
  readonly to?: bigint | undefined;
}

export interface MeasurementInfo {
  readonly policyId: number;
  readonly measurementId: number;
  readonly name: string;
  /** The fields that occur in the requested time range. */
  readonly fields: readonly FieldInfo[];
  /** Returns whether a field exists at any time, even outside the requested range. */
  readonly isKnownField?: (name: string) => boolean;
  readonly tagKeys: readonly string[];
}

/** The tags of a series, sorted by key. */
export type Tags = readonly (readonly [string, string])[];

/** A value of a tag. */
export interface SelectDataSource {
  /**
   * Returns the id of a retention policy, where "" selects the default policy. Throws NOT_FOUND if
   * the database or the policy does not exist.
   */
  policyId(database: string, policy: string): number;
  /**
   * Returns the measurement names that match, in byte order. They are the names of one moment, and
   * measurement() finds each of them even if it is renamed or dropped during a pause.
   */
  measurementNames(policyId: number, matches: (name: string) => boolean): Steps<readonly string[]>;
  /**
   * Returns a measurement with the field types that it has in `range`, or undefined if it is
   * missing.
   */
  measurement(
    policyId: number,
    name: string,
    range?: FieldTypeTimeRange,
  ): MeasurementInfo | undefined;
  /** Returns the ids of all series of a measurement in ascending order. */
  allSeries(measurement: MeasurementInfo): Steps<Uint32Array>;
  /** Returns the ids of the series that have the given tag value, in ascending order. */
  seriesWithTag(measurement: MeasurementInfo, key: string, value: string): Steps<Uint32Array>;
  /** Returns every value that a tag has in a measurement. */
  tagValues(measurement: MeasurementInfo, key: string): TagEntries;
  tagsOf(measurement: MeasurementInfo, seriesId: number): Tags;
  scan(place: SeriesLocation, fieldIds: readonly number[], range: ScanRange): Iterable<PointBatch>;
}
