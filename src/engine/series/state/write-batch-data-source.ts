/**
 * A query data source that contains only the points of given writes, for streams and subscriptions.
 * The schema comes from the stored data, but series and tags come from the writes, so a query's
 * cost depends only on the size of the writes.
 */
import { getOrCreate, pushToMapList } from "../../../base/maps.ts";
import { asOneStep, forEachInSteps, StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type {
  MeasurementInfo,
  SelectDataSource,
  Tags,
  FieldTypeTimeRange,
} from "../../../influxql/select-data-source.ts";
import { SECOND_NS } from "../../../models/series/catalog/series-time.ts";
import { createViewOverWriteBatches } from "../../../models/series/points/batch-view.ts";
import { emptySeriesIds } from "../../../models/series/index/series-ids.ts";
import type { TagEntries } from "../../../models/series/index/tag-entries.ts";
import type {
  PointBatch,
  ScanRange,
  SeriesLocation,
  SeriesReadView,
} from "../../../models/series/columns/series-scan.ts";
import type { WriteBatch } from "../../../models/series/lines/write-batch.ts";

/** Maps a tag key and value to the sorted ids of the series that have them. */
type TagIndex = ReadonlyMap<string, ReadonlyMap<string, Uint32Array>>;

export class WriteBatchDataSource implements SelectDataSource {
  readonly #stored: SelectDataSource;
  readonly #batches: readonly WriteBatch[];
  /** The points, indexed on the first scan because many queries need only the tags. */
  #points: SeriesReadView | undefined;
  /** The sorted ids of the written series, by measurement id. */
  readonly #series: ReadonlyMap<number, Uint32Array>;
  readonly #tags = new Map<number, TagIndex>();
  readonly #span: { readonly from: bigint; readonly to: bigint };

  constructor(stored: SelectDataSource, batches: readonly WriteBatch[]) {
    this.#stored = stored;
    this.#batches = batches;
    this.#series = seriesIn(batches);
    this.#span = spanOf(batches);
  }

  policyId(database: string, policy: string): number {
    return this.#stored.policyId(database, policy);
  }

  *measurementNames(policyId: number, matches: (name: string) => boolean): Steps<string[]> {
    const names: string[] = [];
    yield* forEachInSteps(yield* this.#stored.measurementNames(policyId, matches), (name) => {
      const measurement = this.#stored.measurement(policyId, name);
      if (measurement !== undefined && this.#series.has(measurement.measurementId))
        names.push(name);
      return name.length;
    });
    return names;
  }

  /**
   * Limits the range to the written points, so that fields have the types that apply at their
   * timestamps.
   */
  measurement(
    policyId: number,
    name: string,
    range: FieldTypeTimeRange = {},
  ): MeasurementInfo | undefined {
    const { from, to } = this.#span;
    return this.#stored.measurement(policyId, name, {
      from: range.from === undefined || range.from < from ? from : range.from,
      to: range.to === undefined || range.to > to ? to : range.to,
    });
  }

  allSeries({ measurementId }: MeasurementInfo): Steps<Uint32Array> {
    return asOneStep(() => this.#series.get(measurementId) ?? emptySeriesIds);
  }

  seriesWithTag(measurement: MeasurementInfo, key: string, value: string): Steps<Uint32Array> {
    return asOneStep(() => this.#tagsIn(measurement).get(key)?.get(value) ?? emptySeriesIds);
  }

  /** Returns only the tag values of the written points. */
  *tagValues(measurement: MeasurementInfo, key: string): TagEntries {
    const meter = new StepMeter();
    for (const [value, ids] of this.#tagsIn(measurement).get(key) ?? []) {
      yield { value, series: () => ids };
      if (meter.add(0)) yield;
    }
  }

  tagsOf(measurement: MeasurementInfo, seriesId: number): Tags {
    return this.#stored.tagsOf(measurement, seriesId);
  }

  scan(
    location: SeriesLocation,
    fieldIds: readonly number[],
    range: ScanRange,
  ): Iterable<PointBatch> {
    this.#points ??= createViewOverWriteBatches(this.#batches);
    return this.#points.scan(location, fieldIds, range);
  }

  #tagsIn(measurement: MeasurementInfo): TagIndex {
    const { measurementId } = measurement;
    return getOrCreate(this.#tags, measurementId, () => this.#indexTags(measurement));
  }

  #indexTags(measurement: MeasurementInfo): TagIndex {
    const lists = new Map<string, Map<string, number[]>>();
    for (const id of this.#series.get(measurement.measurementId) ?? emptySeriesIds) {
      for (const [key, value] of this.tagsOf(measurement, id)) {
        const values = getOrCreate(lists, key, () => new Map());
        pushToMapList(values, value, id);
      }
    }
    const packed = (values: ReadonlyMap<string, number[]>): Map<string, Uint32Array> =>
      new Map(Array.from(values, ([value, ids]) => [value, Uint32Array.from(ids)]));
    return new Map(Array.from(lists, ([key, values]) => [key, packed(values)]));
  }
}

function seriesIn(batches: readonly WriteBatch[]): Map<number, Uint32Array> {
  const sets = new Map<number, Set<number>>();
  for (const { rows, measurementIds, seriesIds } of batches) {
    for (let row = 0; row < rows; row++) {
      const measurementId = measurementIds[row] as number;
      const ids = getOrCreate(sets, measurementId, () => new Set());
      ids.add(seriesIds[row] as number);
    }
  }
  return new Map(Array.from(sets, ([id, ids]) => [id, Uint32Array.from(ids).toSorted()]));
}

/** Returns the times of the earliest and the latest point, rounded down to whole seconds. */
function spanOf(batches: readonly WriteBatch[]): { readonly from: bigint; readonly to: bigint } {
  let from = Infinity;
  let to = -Infinity;
  for (const { rows, seconds } of batches) {
    for (let row = 0; row < rows; row++) {
      const second = seconds[row] as number;
      if (second < from) from = second;
      if (second > to) to = second;
    }
  }
  if (from > to) return { from: 0n, to: 0n };
  return { from: BigInt(from) * SECOND_NS, to: BigInt(to) * SECOND_NS };
}
