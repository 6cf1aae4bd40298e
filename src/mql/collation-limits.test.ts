import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, encodeObject } from "../../test/support/documents-fixture.ts";
import { pipelineOverAllValues } from "../../test/support/large-value-cases.ts";
import { runPipelineAssertingPauses } from "../../test/support/paused-steps.ts";
import { must } from "../base/assert.ts";
import { cpuWorkMeter } from "../base/work-meter.ts";
import { checkCombiningMarkLimit } from "./collation-limits.ts";
import { makeCollation } from "./make-collation.ts";

const groups = [{ $group: { _id: "$v" } }, { $count: "n" }];

function run(stages: readonly unknown[], values: readonly unknown[], spec: object) {
  const collation = makeCollation(documentOf({ locale: "en", ...spec }));
  return runPipelineAssertingPauses(
    stages,
    values.map((v, n) => encodeObject({ n, v })),
    collation,
  );
}

test("a comparison that cannot pause folds a limited number of characters", () => {
  const inOne = (word: string) => word.repeat(60_000);
  const inMany = (word: string) => ({ list: Array(300).fill(word.repeat(200)) });
  for (const make of [inOne, inMany]) {
    const a = { text: make("café ") };
    const b = { text: make("CAFE ") };
    for (const stage of [
      { $sort: { v: 1 } },
      { $setWindowFields: { partitionBy: "$v", output: { c: { $sum: 1 } } } },
      { $match: { "v.text": { $in: [a.text, 1] } } },
      { $match: { v: a } },
    ]) {
      const before = cpuWorkMeter.done;
      assert.throws(() => run([stage], [a, b], { strength: 1 }), /not identical .* most 131072/);
      assert.ok(cpuWorkMeter.done - before < 500_000);
      assert.deepEqual(run([stage], [a, a], { strength: 1 }), [0, 1]);
    }
  }
});

test("the length of a string that cannot be split is limited", () => {
  const spec = { numericOrdering: true };
  assert.deepEqual(run(groups, ["7".repeat(20_000)], spec), [1]);
  assert.throws(() => run(groups, ["7".repeat(140_000)], spec), /cannot be split/);
  assert.throws(() => run(groups, ["\u0301".repeat(140_000)], spec), /combining marks/);
});

test("checkCombiningMarkLimit() counts only the marks in long runs", () => {
  const runs = (length: number, count: number) => `a${"\u0301".repeat(length)}`.repeat(count);
  for (const text of [runs(30, 1_000), runs(32, 64), runs(2_048, 1)]) checkCombiningMarkLimit(text);
  for (const text of [runs(31, 67), runs(2_049, 1), `a${"\u{1d165}".repeat(2_049)}`]) {
    assert.throws(() => checkCombiningMarkLimit(text), /expected at most 2048/);
  }
});

test("strength 5 normalizes with pauses, and has a limit in a sort", () => {
  const texts = ["é😀", "e\u0301😀"].map((each) => each.repeat(300_000));
  const spec = { strength: 5 };
  assert.deepEqual(run(groups, texts, spec), [1]);
  assert.deepEqual(
    run(pipelineOverAllValues({ $cmp: [{ $first: "$all" }, { $last: "$all" }] }), texts, spec),
    [0],
  );
  assert.throws(() => run([{ $sort: { v: 1 } }], texts, spec), /strength 5: .* most 1048576/);
});

test("very long sort keys must differ in their prefixes", () => {
  const long = "x".repeat(1_048_576);
  const sort = (values: readonly string[], spec = {}) => run([{ $sort: { v: 1 } }], values, spec);
  const { compareText } = must(makeCollation(documentOf({ locale: "en" })));
  assert.ok(compareText(`B${long}`, `a${long}`) > 0);
  assert.deepEqual(sort([`b${long}`, "b", ""]), [2, 1, 0]);
  assert.throws(() => sort([`a${long}`, `A${long}`]), /1048577 .* begin with the same letters/);
  const spec = { alternate: "shifted", maxVariable: "space" };
  assert.throws(() => sort([`a${long}`, "b"], spec), /maxVariable/);
});
