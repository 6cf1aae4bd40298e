import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { bson, encodeObject } from "../../../test/support/documents-fixture.ts";
import { runPipeline, testContext } from "../../../test/support/pipeline-cases.ts";
import { tinyMemory } from "../../../test/support/tiny-memory.ts";
import { printExtendedValue } from "../../bson/extended-json.ts";
import type { BsonArray, BsonDocument } from "../../bson/types.ts";
import { makeCollation } from "../make-collation.ts";
import type { SharedMemoryBudget } from "../query-context.ts";

const values = fc.oneof(
  fc.integer({ min: 0, max: 20 }),
  fc.constantFrom<unknown>(null, 2.5, 3n, "a", "A", "é", "b\0", "😀", { x: 1 }, { x: "a" }),
);
const rows = fc.array(fc.record({ k: values, v: values, n: fc.nat(9) }, { requiredKeys: ["n"] }), {
  minLength: 150,
  maxLength: 300,
});

const sortBy = { v: -1, n: 1 };
const output = {
  ...Object.fromEntries(
    "sum avg min max first last push addToSet stdDevPop".split(" ").map((name) => {
      return [name, { [`$${name}`]: "$v" }];
    }),
  ),
  ...Object.fromEntries(
    "firstN lastN minN maxN".split(" ").map((name) => {
      return [name, { [`$${name}`]: { input: "$v", n: 3 } }];
    }),
  ),
  top: { $topN: { sortBy, output: "$_id", n: 2 } },
  bottom: { $bottom: { sortBy, output: "$_id" } },
  median: { $median: { input: "$n", method: "approximate" } },
};
const windows = {
  rank: { $documentNumber: {} },
  next: { $shift: { output: "$v", by: 1 } },
  near: { $push: "$_id", window: { documents: [-1, 1] } },
};
const byId = { $sort: { _id: 1 } };

const pipelines = fc.constantFrom<readonly unknown[]>(
  [{ $sort: { k: 1, v: -1 } }],
  [{ $set: { w: ["$k", "$v"] } }, { $sort: { w: -1 } }, { $skip: 3 }, { $limit: 100 }],
  [{ $group: { _id: "$k", ...output, merged: { $mergeObjects: "$$ROOT" } } }, byId],
  [{ $group: { _id: { k: "$k", n: "$n" }, all: { $push: "$$ROOT" } } }, byId],
  [{ $sortByCount: "$k" }, { $sort: { count: 1, _id: 1 } }],
  [{ $bucket: { groupBy: "$n", boundaries: [0, 2, 5, 7], default: "rest", output } }],
  [{ $bucketAuto: { groupBy: "$k", buckets: 4, output } }],
  [{ $setWindowFields: { partitionBy: "$k", sortBy, output: windows } }],
  [{ $set: { pad: "x".repeat(2_000) } }, { $setWindowFields: { sortBy, output: windows } }],
);
const collations = fc.constantFrom(
  undefined,
  makeCollation(bson({ locale: "en", strength: 1 }) as BsonDocument),
);

test("stages give the same results on disk as in memory, and leave nothing behind", () => {
  const settings = fc.tuple(collations, fc.integer({ min: 200, max: 2_000 }));
  fc.assert(
    fc.property(rows, pipelines, settings, (all, stages, [collation, bytes]) => {
      const documents = all.map((row, _id) => encodeObject({ _id, ...row }));
      const resultsWith = (memory: SharedMemoryBudget | undefined) => {
        const run = { sources: { find: () => [] }, context: { ...testContext, collation, memory } };
        const results = runPipeline(bson(stages) as BsonArray, documents, run);
        return results.map((each) => printExtendedValue(each, { isCanonical: true }));
      };
      const { memory, counts } = tinyMemory(bytes);
      assert.deepEqual(resultsWith(memory), resultsWith(undefined));
      assert.ok(counts.opened > 0, "nothing went to the disk");
      assert.deepEqual([counts.open, counts.held], [0, 0]);
    }),
    { numRuns: 60 },
  );
});
