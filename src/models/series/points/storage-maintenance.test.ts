import assert from "node:assert/strict";
import { test } from "node:test";
import { seriesBatch } from "../../../../test/support/series-batch.ts";
import { hasCode, openTestShard } from "../../../../test/support/test-shard.ts";
import { CronosError } from "../../../base/errors.ts";
import { sleep } from "../../../ports/sleep.ts";
import { pointBlockPrefix, dropMarkerPrefix, prefixKeyRange } from "../catalog/rows.ts";
import { SeriesStorage } from "./storage.ts";

async function opened() {
  const { shard, clock } = await openTestShard();
  const errors: unknown[] = [];
  const onError = (error: unknown) => void errors.push(error);
  const storage = new SeriesStorage({ shard, clock, onError });
  const write = (seriesId: number) => {
    const batch = seriesBatch([{ seriesId, time: 0n, fields: { 1: 1 } }]);
    return shard.execute((tx) => storage.write(tx, batch));
  };
  const count = (prefix: string) => {
    const { start, end } = prefixKeyRange(prefix);
    return [...shard.tip.range(start, end)].length;
  };
  return { shard, storage, errors, write, count };
}

test("StorageMaintenance removes the blocks of dropped series, then the drop marker", async () => {
  const { shard, storage, write, count } = await opened();
  await write(1);
  await write(2);
  await storage.seal();
  await write(2);
  assert.equal(count(pointBlockPrefix), 2);
  await shard.execute((tx) =>
    storage.dropSeries(tx, { seriesIds: Uint32Array.of(2), policyIds: [1] }),
  );
  await storage.seal();
  assert.equal(count(pointBlockPrefix), 1);
  assert.equal(count(dropMarkerPrefix), 0);
  await storage.close();
  await shard.close();
});

test("a drop may name more series than an operation can write", async () => {
  const { shard, clock } = await openTestShard({ operationBytesMax: 1000 });
  const storage = new SeriesStorage({ shard, clock, onError: assert.ifError });
  const seriesIds = Uint32Array.from({ length: 5000 }, (_, n) => n + 1);
  await shard.execute((tx) =>
    storage.write(tx, seriesBatch([{ seriesId: 9, time: 0n, fields: { 1: 1 } }])),
  );
  await shard.execute((tx) => storage.dropSeries(tx, { seriesIds, policyIds: [1] }));
  await storage.seal();
  const { start, end } = prefixKeyRange(pointBlockPrefix);
  assert.deepEqual([...shard.tip.range(start, end)], []);
  await storage.close();
  await shard.close();
});

test("sealing keeps all points if a step is lost and the shard recovers before the next", async (t) => {
  const { shard, clock, log } = await openTestShard();
  const errors: unknown[] = [];
  const storage = new SeriesStorage({ shard, clock, onError: (error) => errors.push(error) });
  const points = Array.from({ length: 3000 }, (_, n) => ({
    seriesId: n + 1,
    time: 0n,
    fields: { 1: n },
  }));
  await shard.execute((tx) => storage.write(tx, seriesBatch(points)));
  const { written } = shard;
  log.failNext(new CronosError("IO", "Disk is gone"));
  // The step after the first write waits, as it does for a slow flush.
  const flushed = sleep(clock, 1000);
  t.mock.method(shard, "backpressure", () => (shard.written > written ? flushed : undefined));
  const first = storage.seal().catch(() => {});
  await clock.advance(1000);
  await first;
  await storage.seal();
  const { start, end } = prefixKeyRange(pointBlockPrefix);
  assert.equal([...shard.tip.range(start, end)].length, points.length);
  assert.match(errors.join(), /a write has failed meanwhile/);
  await storage.close();
  await shard.close();
});

test("StorageMaintenance does nothing after close()", async () => {
  const { shard, storage, errors, write } = await opened();
  await write(1);
  await storage.close();
  await assert.rejects(storage.seal(), hasCode("CLOSED"));
  assert.deepEqual(errors, []);
  await shard.close();
});
