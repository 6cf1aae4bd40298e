/** The time-series models on an in-memory shard, with two series of "cpu" in database "db". */
import assert from "node:assert/strict";
import type { SeriesModels } from "../../src/engine/series/state/series-models.ts";
import { openSeriesModels } from "../../src/engine/series/state/series-models.ts";
import { StorageDataSource, TagCache } from "../../src/engine/series/state/storage-data-source.ts";
import { fieldTypeCodes } from "../../src/models/series/columns/field-type.ts";
import type { SeriesLocation } from "../../src/models/series/columns/series-scan.ts";
import type { Shard } from "../../src/shard/shard.ts";
import { seriesBatch } from "./series-batch.ts";
import { openTestShard } from "./test-shard.ts";

export interface SeriesFixture {
  readonly shard: Shard;
  readonly models: SeriesModels;
  /** Series host=a and host=b of "cpu", with the float field "v". */
  readonly a: SeriesLocation;
  readonly b: SeriesLocation;
  write(place: SeriesLocation, time: bigint): Promise<void>;
  /** Returns a snapshot of the stored data. */
  data(): StorageDataSource;
}

export async function openSeriesFixture(): Promise<SeriesFixture> {
  const { shard, clock } = await openTestShard();
  const models = openSeriesModels(shard, { clock, onError: assert.ifError });
  const { catalog, index, storage } = models;
  const [a, b] = await shard.execute((tx) => {
    const database = catalog.createDatabase(tx, "db");
    const policyId = database.policies[0]?.id ?? 0;
    const cpu = catalog.ensureMeasurement(tx, database, "cpu");
    catalog.createField(tx, cpu, { name: "v", type: fieldTypeCodes.float });
    const measurementId = cpu.id;
    const place = (host: string): SeriesLocation => {
      const found = index.lookUp(tx, measurementId, [["host", host]]);
      const seriesId = typeof found === "number" ? found : index.create(tx, found);
      return { policyId, measurementId, seriesId };
    };
    const places = [place("a"), place("b")] as const;
    index.flush(tx);
    return places;
  });
  return {
    shard,
    models,
    a,
    b,
    write: (place, time) => {
      const { policyId } = place;
      const batch = seriesBatch([{ ...place, time, fields: { 0: 1 } }], { policyId });
      return shard.execute((tx) => storage.write(tx, batch));
    },
    data: () => {
      const snapshot = shard.snapshot();
      const points = storage.view();
      return new StorageDataSource({ models, tags: new TagCache(index), snapshot, points });
    },
  };
}
