import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";

test("queries write, show statistics and define work through the other services", async (t) => {
  const all = await SimulatedShards.start(t, { count: 1 });
  const series = all.engine(0).series("shop");
  const ask = async (text: string) => JSON.stringify(await all.until(series.query(text)));
  await ask("CREATE DATABASE shop");
  await all.until(series.write([{ measurement: "m", fields: { v: 123_456 } }]));
  await ask("SELECT v INTO copy FROM m");
  assert.match(await ask("SELECT v FROM copy"), /123456/);
  assert.match(await ask("SHOW STATS"), /"shop"/);
  const sums = "SELECT sum(v) INTO sums FROM m GROUP BY time(1m)";
  await ask(`CREATE CONTINUOUS QUERY q ON shop BEGIN ${sums} END`);
  await all.time.advance(120_000);
  assert.match(await ask("SELECT sum FROM sums"), /123456/);
});
