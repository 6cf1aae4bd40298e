import assert from "node:assert/strict";
import { test } from "node:test";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";
import { seriesBatch } from "../../../../test/support/series-batch.ts";
import { unlimitedMemoryAccount } from "../../../influxql/memory-account.ts";
import { parseQuery } from "../../../influxql/parse.ts";
import { SeededRandom } from "../../../ports/seeded-random.ts";
import { StandingSelectRunner } from "../standing/select-runner.ts";
import { splitAtFieldTypeChanges } from "./type-spans.ts";

const second = 1_000_000_000n;
const week = 7n * 86_400n * second;
const monday = BigInt(Date.parse("2026-01-05T00:00:00Z")) * 1_000_000n;

test("splitAtFieldTypeChanges() cuts a write where types change, so that no value is left out", async () => {
  const { shard, clock, models, write } = await openQueryFixture();
  const values = [1n, 2n, "x", 4.5] as const;
  const texts = ["1i", "2i", '"x"', "4.5"];
  const times = values.map((_value, weeks) => monday + BigInt(weeks) * week);
  await write(times.map((time, i) => `m v=${texts[i]} ${time}`).join("\n"));
  const { catalog } = models;
  const m = catalog.measurement(catalog.requireDatabase("db"), "m") ?? assert.fail();
  const points = times.map((time, i) => {
    const value = values[i] ?? assert.fail();
    const id = ["bigint", "string", "number"].indexOf(typeof value);
    return { seriesId: 1, measurementId: m.id, time, fields: { [id]: value } };
  });
  const batches = [seriesBatch(points)];
  assert.deepEqual(splitAtFieldTypeChanges(batches, { view: shard.tip, catalog }), [
    { from: monday, to: monday + 2n * week - 1n },
    { from: monday + 2n * week, to: monday + 3n * week - 1n },
    { from: monday + 3n * week, to: monday + 3n * week + second - 1n },
  ]);
  const random = new SeededRandom(1);
  const runner = new StandingSelectRunner({
    shard,
    clock,
    random,
    models,
    queryMemory: unlimitedMemoryAccount,
  });
  const [statement] = parseQuery("SELECT v FROM m");
  assert.ok(statement?.kind === "select");
  const found: unknown[] = [];
  const chunks = runner.batches(statement, { database: "db", policy: "" }, batches);
  for await (const { types, rows } of chunks) found.push([types[1], rows.map(([, v]) => v)]);
  assert.deepEqual(found, [
    ["integer", [1, 2]],
    ["string", ["x"]],
    ["float", [4.5]],
  ]);
});
