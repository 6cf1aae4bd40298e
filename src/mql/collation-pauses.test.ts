import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, encodeObject } from "../../test/support/documents-fixture.ts";
import { assertQueriesPause, pipelineOverAllValues } from "../../test/support/large-value-cases.ts";
import { LARGE_VALUE_LENGTH, runPipelineAssertingPauses } from "../../test/support/paused-steps.ts";
import { makeCollation } from "./make-collation.ts";

test("queries pause while collating many strings", () => {
  const texts = Array.from({ length: LARGE_VALUE_LENGTH }, (_, at) => String(at));
  assertQueriesPause((end) => ({ list: [...texts, end] }), "en");
});

test("queries pause while collating a long string", () => {
  assertQueriesPause((end) => "café ".repeat(LARGE_VALUE_LENGTH) + end, "en");
});

test("comparisons pause in long strings that differ only in case and accents", () => {
  const collation = makeCollation(documentOf({ locale: "en", strength: 1 }));
  const texts = ["café ", "CAFE "].map((word) => word.repeat(LARGE_VALUE_LENGTH));
  const documents = texts.map((v, n) => encodeObject({ n, v }));
  for (const [stages, expected] of [
    [pipelineOverAllValues({ $cmp: [{ $first: "$all" }, { $last: "$all" }] }), [0]],
    [pipelineOverAllValues({ $eq: ["$all", { $reverseArray: "$all" }] }), [true]],
    [[{ $match: { v: texts[0] } }], [0, 1]],
  ] as const) {
    assert.deepEqual(runPipelineAssertingPauses(stages, documents, collation), expected);
  }
});

test("folding pauses in long strings without letters", () => {
  const documents = ["01234", "+-*/=", "     ", "😀😀😀"].map((part) => {
    return encodeObject({ v: part.repeat(LARGE_VALUE_LENGTH) });
  });
  const stages = [{ $group: { _id: "$v" } }, { $count: "n" }];
  const collation = makeCollation(documentOf({ locale: "en" }));
  assert.deepEqual(runPipelineAssertingPauses(stages, documents, collation), [4]);
});
