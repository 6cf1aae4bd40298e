import assert from "node:assert/strict";
import { test } from "node:test";
import { bson, encodeObject, toPlain } from "../../../test/support/documents-fixture.ts";
import { runPipeline, testContext } from "../../../test/support/pipeline-cases.ts";
import { tinyMemory } from "../../../test/support/tiny-memory.ts";
import type { BsonArray } from "../../bson/types.ts";

const MB = 1024 * 1024;
const documents = Array.from({ length: 2_000 }, (_, n) => {
  return encodeObject({ n, text: String(n).padEnd(10_000) });
});

function run(stages: readonly unknown[]) {
  const { memory, counts } = tinyMemory(2 * MB);
  const context = { ...testContext, memory };
  const sources = { find: () => [] };
  const results = runPipeline(bson(stages) as BsonArray, documents, { context, sources });
  return { results: toPlain(results), counts };
}

test("$group uses little memory, both with many groups and with growing groups", () => {
  for (const [id, count] of [
    ["$text", 2_000],
    [{ $mod: ["$n", 40] }, 40],
  ] as const) {
    const { results, counts } = run([
      { $group: { _id: id, texts: { $push: "$text" } } },
      { $group: { _id: { $size: "$texts" }, count: { $sum: 1 } } },
    ]);
    assert.deepEqual(results, [{ _id: 2_000 / count, count }]);
    assert.ok(counts.mostHeld < 6 * MB, `${counts.mostHeld} bytes`);
  }
});
