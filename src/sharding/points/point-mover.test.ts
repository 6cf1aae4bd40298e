import assert from "node:assert/strict";
import { test } from "node:test";
import { pointPerHost, SeriesShards, sum } from "../../../test/support/sharded-series.ts";

test("PointMover does not restore deleted points when a series returns to a shard", async (t) => {
  const series = await SeriesShards.start(t, { count: 3, spread: 1 });
  await series.write([10, 20, 700_000].map((second) => pointPerHost("v=1", second)).join("\n"));
  await series.all.spreadOver(3);
  assert.deepEqual(await series.stored(), [12, 12, 12]);
  await series.ask("DELETE FROM m WHERE time = 20s");
  await series.write(pointPerHost("v=2", 10));
  for (const count of [1, 2]) {
    await series.all.spreadOver(count);
    assert.deepEqual(await series.ask("SELECT count(v), sum(v) FROM m"), ["0 24 36"]);
    const stored = await series.stored();
    assert.deepEqual([sum(stored), sum(stored.slice(count))], [24, 0]);
  }
});

test("PointMover merges a point's fields before a DELETE filters by them", async (t) => {
  const series = await SeriesShards.start(t, { count: 2, spread: 1 });
  const { own, spread } = series.engine.seriesModels;
  await series.write(pointPerHost("a=1", 10));
  // Holds the move before its first piece.
  const gate = { open: (): void => {} };
  const held = new Promise<void>((reached) => {
    const seal = () => new Promise<void>((resolve) => reached(void (gate.open = resolve)));
    t.mock.method(own, "seal", seal, { times: 1 });
  });
  const moved = series.all.shards(0).spreadOver(2);
  await series.all.until(held);
  assert.ok(spread.map.isMoving);
  await series.write(`${pointPerHost("b=1", 10)}\n${pointPerHost("b=2", 20)}`);
  await series.ask("DELETE FROM m WHERE a = 1");
  gate.open();
  await series.all.until(moved);
  assert.deepEqual(await series.ask("SELECT count(b), min(b) FROM m"), ["0 12 2"]);
});
