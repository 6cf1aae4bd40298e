import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualMonotonicClock } from "../../../test/support/limited-engine.ts";
import { openTestShard } from "../../../test/support/test-shard.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { SeriesWriteService } from "../series/results/write-service.ts";
import { openSeriesModels } from "../series/state/series-models.ts";
import { PointStorageMeter } from "./point-bytes.ts";

test("PointStorageMeter counts points before and after they are sealed, in steps", async () => {
  const { shard } = await openTestShard();
  const clock = new RealClock();
  const models = openSeriesModels(shard, { clock, onError: assert.ifError });
  const writes = new SeriesWriteService({ shard, clock, models });
  const create = (name: string) => shard.execute((tx) => models.catalog.createDatabase(tx, name));
  const d = await create("d");
  const e = await create("e");
  const time = new ManualMonotonicClock();
  const points = new PointStorageMeter({ shard, clock: time });
  const measure = (): number => {
    let steps = 0;
    for (time.ms += 1_000; points.isDue; steps++) points.step();
    return steps;
  };
  await Promise.all(
    Array.from({ length: 1_500 }, (_, n) => {
      return writes.write({ database: "d", lines: Buffer.from(`m v=1 ${n}`) });
    }),
  );
  assert.equal(measure(), 2);
  const inChunks = points.of(d);
  assert.ok(inChunks > 1_500 * 10, String(inChunks));
  assert.deepEqual([points.of(e), measure()], [0, 0]);
  await models.storage.seal();
  measure();
  assert.ok(points.of(d) > 0 && points.of(d) < inChunks / 10, String(points.of(d)));
  await models.storage.close();
  await shard.close();
});
