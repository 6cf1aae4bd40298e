import assert from "node:assert/strict";
import { test } from "node:test";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";
import { seriesBatch } from "../../../../test/support/series-batch.ts";
import { openSeriesFixture } from "../../../../test/support/series-fixture.ts";
import { unlimitedMemoryAccount } from "../../../influxql/memory-account.ts";
import { parseQuery } from "../../../influxql/parse.ts";
import type { SeriesChunk } from "../../../influxql/result.ts";
import { SeededRandom } from "../../../ports/seeded-random.ts";
import { SimulatedClock } from "../../../ports/simulated-clock.ts";
import { StandingSelectRunner } from "./select-runner.ts";
import { restrictToTimeSpan } from "./statement-span.ts";

async function rowsOf(chunks: AsyncIterable<SeriesChunk>): Promise<string[]> {
  const rows: string[] = [];
  for await (const chunk of chunks) rows.push(...chunk.rows.map((row) => row.join(" ")));
  return rows;
}

test("StandingSelectRunner reads all points in a span, or only the points of a write", async () => {
  const { shard, models, a, b, write } = await openSeriesFixture();
  for (const time of [1n, 5n, 9n]) await write(a, time);
  await write(b, 5n);
  const clock = new SimulatedClock();
  const random = new SeededRandom(1);
  const runner = new StandingSelectRunner({
    shard,
    clock,
    random,
    models,
    queryMemory: unlimitedMemoryAccount,
  });
  const [statement] = parseQuery("SELECT v, host FROM cpu WHERE host = 'a' OR v > 7");
  assert.ok(statement?.kind === "select");
  const place = { database: "db", policy: "" };
  const within = restrictToTimeSpan(statement, { from: 2n, to: 9n });
  assert.deepEqual(await rowsOf(runner.stored(within, place)), ["5 1 a"]);
  const { policyId } = a;
  const points = [
    { ...a, time: 7n, fields: { 0: 3 } },
    { ...b, time: 8n, fields: { 0: 8 } },
    { ...b, time: 9n, fields: { 0: 1 } },
  ];
  const batches = [seriesBatch(points, { policyId })];
  const expected = ["7 3 a", "8 8 b"];
  assert.deepEqual(await rowsOf(runner.batches(statement, place, batches)), expected);
});

test("StandingSelectRunner reads the schemas of a wide pattern in slices, or not at all", async (t) => {
  const count = 600;
  const lines = Array.from({ length: count }, (_, n) => `m${n} v=1 0`).join("\n");
  const fixture = await openQueryFixture(lines);
  const runner = new StandingSelectRunner({
    ...fixture,
    random: new SeededRandom(1),
    queryMemory: unlimitedMemoryAccount,
  });
  const place = { database: "db", policy: "" };
  const select = (text: string) => {
    const [statement] = parseQuery(text);
    return statement?.kind === "select" ? statement : assert.fail();
  };
  assert.deepEqual(runner.mistakes(select("SELECT w FROM /m59/"), place), [
    "there is no field or tag w",
  ]);
  const lookups = t.mock.method(fixture.models.index, "tagKeys").mock;
  assert.deepEqual(runner.mistakes(select("SELECT w FROM /m/"), place), []);
  assert.ok(lookups.callCount() < count);

  lookups.resetCalls();
  const time = t.mock.method(fixture.clock, "monotonic", () => lookups.callCount());
  const plan = runner.plan(select("SELECT * FROM /m/"), place);
  time.mock.restore();
  assert.ok(lookups.callCount() < 10);
  assert.deepEqual((await plan).columns, ["time", "v"]);
});
