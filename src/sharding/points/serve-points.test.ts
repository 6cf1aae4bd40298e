import assert from "node:assert/strict";
import { test } from "node:test";
import { pointPerHost, SeriesShards } from "../../../test/support/sharded-series.ts";

test("servePointShardCalls() does not let a call from a closed link overwrite newer points", async (t) => {
  const series = await SeriesShards.start(t);
  const { all } = series;
  const gate = { open: (): void => {} };
  const room = new Promise<void>((resolve) => (gate.open = resolve));
  t.mock.method(all.engine(1).seriesModels.own, "room", () => room, { times: 1 });
  await series.write(pointPerHost("v=1", 10));
  await all.settle();
  all.processes[1]?.host.cut();
  await series.write(pointPerHost("v=2", 10));
  await all.time.advance(1_000);
  gate.open();
  await all.settle();
  assert.deepEqual(await series.ask("SELECT count(v), min(v) FROM m"), ["0 12 2"]);
});

test("servePointShardCalls() fails a query whose view was lost in a restart", async (t) => {
  const { all, engine } = await SeriesShards.start(t);
  const pace = { signal: new AbortController().signal, pause: async () => {}, clock: () => 0 };
  const views = await all.until(engine.seriesModels.points.views(pace));
  await all.restart(1);
  await assert.rejects(all.until(views.ask(1, "windowStarts", 1)), /Shard 1 restarted/);
  views.release();
});

test("servePointShardCalls() has an idle query spooled when only another shard flushes", async (t) => {
  const series = await SeriesShards.start(t);
  const { all, engine } = series;
  await series.write(pointPerHost("v=1", 10));
  const rows = engine.series("db").rows("SELECT v FROM m GROUP BY *");
  const read = [(await all.until(rows.next())).value];
  await all.time.advance(1_000);
  const { shard } = all.engine(1).shardParts;
  assert.ok(shard.stats.snapshotAgeMsMax >= 1_000);
  await all.until(shard.execute((tx) => tx.put("unused", Buffer.from("1"))));
  await all.until(shard.flush());
  await all.time.advance(100);
  assert.equal(shard.stats.snapshotAgeMsMax, 0);
  for await (const row of rows) read.push(row);
  assert.equal(read.length, 12);
});
