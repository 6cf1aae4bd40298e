import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, encodeObject } from "../../test/support/documents-fixture.ts";
import { LARGE_VALUE_LENGTH, runPipelineAssertingPauses } from "../../test/support/paused-steps.ts";

/** Builds values that share a long prefix and are ordered by `end`. */
function valuesOf(ends: readonly number[], length: number): readonly object[] {
  return ends.map((end) => ({ list: Array.from({ length }, () => 0), end }));
}

test("operators that order values pause between and inside of comparisons", () => {
  for (const [count, length] of [
    [3, 4 * LARGE_VALUE_LENGTH],
    [100, 1_000],
  ] as const) {
    const ends = Array.from({ length: count }, (_, at) => at);
    const documents = [
      documentOf({
        v: valuesOf(
          ends.map((at) => (at * 17) % count),
          length,
        ),
      }),
    ];
    for (const [found, expected] of [
      [{ $sortArray: { input: "$v", sortBy: 1 } }, ends],
      [{ $sortArray: { input: "$v", sortBy: { list: 1, end: -1 } } }, ends.toReversed()],
      [{ $minN: { input: "$v", n: 2 } }, [0, 1]],
      [{ $maxN: { input: "$v", n: 2 } }, [count - 1, count - 2]],
      [{ $max: "$v" }, count - 1],
    ]) {
      const stages = [{ $project: { found } }, { $project: { n: "$found.end" } }];
      assert.deepEqual(runPipelineAssertingPauses(stages, documents), [expected]);
    }
  }
});

test("$minN and $maxN of a group pause in their search", () => {
  const documents = valuesOf([3, 1, 4, 0, 5, 2], LARGE_VALUE_LENGTH).map((v) =>
    encodeObject({ v }),
  );
  for (const [name, ends] of [
    ["$minN", [0, 1, 2, 3]],
    ["$maxN", [5, 4, 3, 2]],
  ] as const) {
    const $group = { _id: 0, m: { [name]: { input: "$v", n: 4 } } };
    assert.deepEqual(
      runPipelineAssertingPauses([{ $group }, { $project: { n: "$m.end" } }], documents),
      [ends],
    );
  }
});

test("window functions pause inside of large values", () => {
  const documents = valuesOf([2, 1, 2], LARGE_VALUE_LENGTH).map((v) => encodeObject({ v }));
  const output = { set: { $addToSet: "$v" }, max: { $max: "$v" }, rank: { $rank: {} } };
  const n = [{ $size: "$set" }, "$max.end", "$rank"];
  const stages = [{ $setWindowFields: { sortBy: { v: 1 }, output } }, { $project: { n } }];
  assert.deepEqual(runPipelineAssertingPauses(stages, documents), [
    [2, 2, 1],
    [2, 2, 2],
    [2, 2, 2],
  ]);
});

test("a sliding $max pauses while one value replaces all others", () => {
  const ends = Array.from({ length: 100 }, (_, at) => (at === 99 ? 1 : -at - 1));
  const documents = valuesOf(ends, 2_000).map((v, at) => encodeObject({ at, v }));
  const output = { max: { $max: "$v", window: { documents: [-90, 0] } } };
  const $setWindowFields = { sortBy: { at: 1 }, output };
  const found = runPipelineAssertingPauses(
    [{ $setWindowFields }, { $project: { n: "$max.end" } }],
    documents,
  );
  assert.deepEqual(found.slice(-3), [-8, -9, 1]);
});
