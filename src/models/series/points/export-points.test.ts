import assert from "node:assert/strict";
import { test } from "node:test";
import { SeriesShards } from "../../../../test/support/sharded-series.ts";

test("exportPoints() copies values of all types to another shard in several batches", async (t) => {
  const series = await SeriesShards.start(t, { count: 2, spread: 1 });
  const lines = Array.from({ length: 60 }, (_, at) => {
    const fields = [
      `f=${at}.5`,
      `i=${9007199254740990n + BigInt(at)}i`,
      "b=t",
      `s="${"é".repeat(50_000)}"`,
    ];
    const some = fields.filter((_field, place) => place !== at % 5);
    return `m,host=h${at % 2} ${some.join(",")} ${BigInt(at - 30) * 99_999_999_999_999n}`;
  });
  await series.write(lines.join("\n"), "n");
  const before = await series.ask("SELECT * FROM m");
  await series.all.spreadOver(2);
  assert.deepEqual(await series.stored(), [30, 30]);
  assert.deepEqual(await series.ask("SELECT * FROM m"), before);
});
