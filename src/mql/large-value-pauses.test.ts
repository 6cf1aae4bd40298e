import assert from "node:assert/strict";
import { test } from "node:test";
import { bson, documentOf } from "../../test/support/documents-fixture.ts";
import { assertQueriesPause } from "../../test/support/large-value-cases.ts";
import {
  LARGE_VALUE_LENGTH,
  runAssertingPauses,
  runPipelineAssertingPauses,
} from "../../test/support/paused-steps.ts";
import { testContext } from "../../test/support/pipeline-cases.ts";
import { cpuWorkMeter } from "../base/work-meter.ts";
import type { BsonDocument } from "../bson/types.ts";
import { encodeDocument } from "../bson/write.ts";
import { compareInSteps } from "./compare-large.ts";
import { pathValuesWithDedupKeys } from "./distinct-entries.ts";
import { compileFilter } from "./filter/compile-filter.ts";
import { runWithinWorkBudget, WORK_UNITS_PER_SLICE } from "./pauses.ts";
import { valuesAtPath } from "./values-at-path.ts";

const numbers = Array.from({ length: LARGE_VALUE_LENGTH }, (_, at) => at);
const fields = Object.fromEntries(numbers.map((at) => [`f${at}`, at]));

test("queries pause inside of a long array", () => {
  assertQueriesPause((end) => ({ list: [...numbers, end] }));
});

test("compareInSteps() pauses in a common prefix, and finds the difference after it", () => {
  const ends = [{}, { b: 1 }, { b: 2 }, { c: 0 }, { a: "text" }];
  const values = ends.map((end) => bson({ numbers, ...end }));
  for (const [at, a] of values.entries()) {
    for (const [other, b] of values.entries()) {
      runAssertingPauses(compareInSteps(a, b), "compareInSteps", 2 * WORK_UNITS_PER_SLICE);
      assert.equal(Math.sign(runWithinWorkBudget(compareInSteps(a, b))), Math.sign(at - other));
    }
  }
});

test("$sort and distinct pause between the elements of a long array", () => {
  const documents = [0, 1].map((n) => {
    return encodeDocument(documentOf({ n, rows: numbers.map((at) => ({ a: at + n })) }));
  });
  assert.deepEqual(runPipelineAssertingPauses([{ $sort: { "rows.a": -1 } }], documents), [1, 0]);
  for (const path of ["rows.a", "rows.7"]) {
    const found = runAssertingPauses(pathValuesWithDedupKeys(documents, path, undefined), path);
    assert.deepEqual(
      found.map(({ value }) => value),
      documents.flatMap((d) => valuesAtPath(d, path)),
    );
  }
});

test("a filter reads a large value only up to the first difference", () => {
  const document = encodeDocument(documentOf({ v: fields }));
  for (const [v, expected, workMax] of [
    [{ f0: 0 }, false, 100],
    [{ $gt: { f0: 0 } }, true, 100],
    [{ $in: [{ f0: 1 }, { f0: 0 }, 5] }, false, 100],
    [fields, true, LARGE_VALUE_LENGTH + 100],
    [{ $in: [{ f0: 1 }, fields, { f0: 0 }, [1]] }, true, LARGE_VALUE_LENGTH + 100],
  ] as const) {
    const { matches } = compileFilter(bson({ v }) as BsonDocument, testContext);
    const before = cpuWorkMeter.done;
    assert.equal(matches(document), expected);
    assert.ok(cpuWorkMeter.done - before <= workMax, `${cpuWorkMeter.done - before} units`);
  }
});
