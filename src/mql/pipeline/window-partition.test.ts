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

test("the documents of a large partition are spilled to disk", () => {
  const output = { sum: { $sum: "$n", window: { documents: ["unbounded", "current"] } } };
  const { results, counts } = run([
    { $setWindowFields: { sortBy: { n: -1 }, output } },
    { $group: { _id: { $strLenCP: "$text" }, first: { $first: "$sum" }, last: { $last: "$sum" } } },
  ]);
  assert.deepEqual(results, [{ _id: 10_000, first: 1_999, last: 1_999_000 }]);
  assert.ok(counts.mostHeld < 6 * MB, `${counts.mostHeld} bytes`);
});

test("an input that cannot be computed fails only a window that needs it", () => {
  const at = (by: number) => {
    const output = { a: { $shift: { output: { $mod: [1, "$n"] }, by } } };
    const stage = { $setWindowFields: { sortBy: { n: 1 }, output } };
    return run([{ $limit: 3 }, stage, { $count: "n" }]);
  };
  assert.deepEqual(at(1).results, [{ n: 3 }]);
  assert.throws(() => at(-1), /\$mod by zero/);
});
