/** Test queries that compare large values or build sort and group keys from them. */
import assert from "node:assert/strict";
import { pathValuesWithDedupKeys } from "../../src/mql/distinct-entries.ts";
import { makeCollation } from "../../src/mql/make-collation.ts";
import { runWithinWorkBudget } from "../../src/mql/pauses.ts";
import { encodeGroupKey, encodeGroupKeyInSteps } from "../../src/mql/pipeline/group-key.ts";
import { bson, documentOf, encodeObject } from "./documents-fixture.ts";
import { runAssertingPauses, runPipelineAssertingPauses } from "./paused-steps.ts";

export const pipelineOverAllValues = (n: unknown): readonly unknown[] => {
  return [{ $group: { _id: 0, all: { $push: "$v" } } }, { $project: { n } }];
};
const joined = { $lookup: { from: "o", localField: "v", foreignField: "v", as: "all" } };
const sized = { $project: { n: { $size: "$all" } } };

/** Pipelines to run on three values that end in 2, 1 and 2, with the expected values of `n`. */
const cases: readonly (readonly [readonly unknown[], readonly unknown[]])[] = [
  [
    [{ $group: { _id: "$v", n: { $sum: 1 } } }, { $project: { _id: 0 } }],
    [2, 1],
  ],
  [[{ $group: { _id: 0, all: { $addToSet: "$v" } } }, sized], [2]],
  [[{ $group: { _id: 0, m: { $min: { v: "$v", n: "$n" } } } }, { $project: { n: "$m.n" } }], [1]],
  [[{ $group: { _id: 0, n: { $top: { sortBy: { v: 1 }, output: "$n" } } } }], [1]],
  [pipelineOverAllValues({ $cmp: [{ $first: "$all" }, { $arrayElemAt: ["$all", 1] }] }), [1]],
  [pipelineOverAllValues({ $in: [{ $first: "$all" }, { $slice: ["$all", -2] }] }), [true]],
  [pipelineOverAllValues({ $size: { $setUnion: ["$all"] } }), [2]],
  [[{ $sort: { v: 1 } }], [1, 0, 2]],
  [[{ $limit: 1 }, joined, sized], [2]],
];

/** Asserts that queries yield on large values. Values from `make` must differ only at the end. */
export function assertQueriesPause(make: (end: number) => unknown, locale = "simple"): void {
  const collation = makeCollation(documentOf({ locale }));
  const documents = [2, 1, 2].map((end, n) => encodeObject({ n, v: make(end) }));
  for (const [stages, expected] of cases) {
    assert.deepEqual(
      runPipelineAssertingPauses(stages, documents, collation),
      expected,
      JSON.stringify(stages),
    );
  }
  const entries = runAssertingPauses(
    pathValuesWithDedupKeys(documents, "v", collation),
    "distinct",
  );
  assert.equal(new Set(entries.map(({ key }) => key)).size, 2);
  const value = bson(make(1));
  assert.ok(
    runWithinWorkBudget(encodeGroupKeyInSteps(value, collation)) ===
      encodeGroupKey(value, collation),
  );
}
