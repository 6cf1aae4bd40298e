import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, encoded } from "../../test/support/documents-fixture.ts";
import { assertQueriesPause, ofAll } from "../../test/support/large-value-cases.ts";
import { LENGTH, pausedResults } from "../../test/support/paused-steps.ts";
import { makeCollation } from "./make-collation.ts";

test("queries pause while collating many strings", () => {
  const texts = Array.from({ length: LENGTH }, (_, at) => String(at));
  assertQueriesPause((end) => ({ list: [...texts, end] }), "en");
});

test("queries pause while collating a long string", () => {
  assertQueriesPause((end) => "café ".repeat(LENGTH) + end, "en");
});

test("comparisons pause in long strings that differ only in case and accents", () => {
  const collation = makeCollation(documentOf({ locale: "en", strength: 1 }));
  const texts = ["café ", "CAFE "].map((word) => word.repeat(LENGTH));
  const documents = texts.map((v, n) => encoded({ n, v }));
  for (const [stages, expected] of [
    [ofAll({ $cmp: [{ $first: "$all" }, { $last: "$all" }] }), [0]],
    [ofAll({ $eq: ["$all", { $reverseArray: "$all" }] }), [true]],
    [[{ $match: { v: texts[0] } }], [0, 1]],
  ] as const) {
    assert.deepEqual(pausedResults(stages, documents, collation), expected);
  }
});

test("folding pauses in long strings without letters", () => {
  const documents = ["01234", "+-*/=", "     ", "😀😀😀"].map((part) => {
    return encoded({ v: part.repeat(LENGTH) });
  });
  const stages = [{ $group: { _id: "$v" } }, { $count: "n" }];
  const collation = makeCollation(documentOf({ locale: "en" }));
  assert.deepEqual(pausedResults(stages, documents, collation), [4]);
});
