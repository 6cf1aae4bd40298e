import assert from "node:assert/strict";
import { test } from "node:test";
import { mongoCommandRunner } from "../../../../test/support/mongo-fixture.ts";

interface Explained {
  readonly totalDocsExamined: number;
  readonly executionStages: { nCounted: number; inputStage: { stage: string } };
}

test("explain of count and of countDocuments() has COUNT_SCAN and no documents", async (t) => {
  const ask = await mongoCommandRunner(t);
  await ask({ insert: "c", documents: [{ a: 1 }, { a: 2 }, { a: 3 }] });
  await ask({ createIndexes: "c", indexes: [{ key: { a: 1 }, name: "a" }] });
  const query = { a: { $gt: 1 } };
  const pipeline = [{ $match: query }, { $group: { _id: 1, n: { $sum: 1 } } }];
  const cases = [
    [{ count: "c", query }, 2],
    [{ count: "c", query, limit: 1 }, 1],
    [{ aggregate: "c", pipeline, cursor: {} }, undefined],
  ] as const;
  for (const [explain, counted] of cases) {
    const stats = (await ask({ explain }))["executionStats"] as Explained;
    const { nCounted, inputStage } = stats.executionStages;
    const told = [inputStage.stage, stats.totalDocsExamined, nCounted];
    assert.deepEqual(told, ["COUNT_SCAN", 0, counted]);
  }
});
