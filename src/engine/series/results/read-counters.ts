/** Counts the series, batches and points that a query scans, for EXPLAIN ANALYZE. */
import type {
  RequestedSeries,
  ShardPointReader,
  BatchAndPointCounts,
} from "../../../influxql/shard-point-reader.ts";
import type { SelectDataSource } from "../../../influxql/select-data-source.ts";
import type { PointBatch } from "../../../models/series/columns/series-scan.ts";

export class QueryReadCounters {
  readonly #series = new Set<number>();
  batches = 0;
  points = 0;

  /** The number of distinct series scanned. */
  get series(): number {
    return this.#series.size;
  }

  /** Wraps a data source so that its scans are counted. */
  wrap(data: SelectDataSource): SelectDataSource {
    return {
      policyId: (database, policy) => data.policyId(database, policy),
      measurementNames: (policyId, matches) => data.measurementNames(policyId, matches),
      measurement: (policyId, name, range) => data.measurement(policyId, name, range),
      allSeries: (measurement) => data.allSeries(measurement),
      seriesWithTag: (measurement, key, value) => data.seriesWithTag(measurement, key, value),
      tagValues: (measurement, key) => data.tagValues(measurement, key),
      tagsOf: (measurement, seriesId) => data.tagsOf(measurement, seriesId),
      scan: (location, fieldIds, range) => {
        this.#series.add(location.seriesId);
        return this.#counted(data.scan(location, fieldIds, range));
      },
    };
  }

  /** Wraps the shards so that their scans and partial aggregations are counted. */
  wrapShards(shards: ShardPointReader): ShardPointReader {
    const counted = <T extends BatchAndPointCounts>(
      requested: readonly RequestedSeries[],
      answers: readonly T[],
    ) => {
      for (const [, id] of requested) this.#series.add(id);
      for (const { batches, points } of answers) {
        this.batches += batches;
        this.points += points;
      }
      return answers;
    };
    return {
      shardOf: shards.shardOf,
      scan: async (shard, request) => counted(request.series, await shards.scan(shard, request)),
      fold: async (shard, request) => {
        return counted(request.groups.flat(), await shards.fold(shard, request));
      },
    };
  }

  *#counted(batches: Iterable<PointBatch>): Generator<PointBatch, void, undefined> {
    for (const batch of batches) {
      if (batch.count > 0) this.batches++;
      this.points += batch.count;
      yield batch;
    }
  }
}
