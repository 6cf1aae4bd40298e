import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, encodeObject, toPlain } from "../../../../test/support/documents-fixture.ts";
import { compileExplainableClause } from "./clause-reasons.ts";

test("a clause can also explain why it matches", () => {
  const clause = compileExplainableClause(documentOf({ a: { $gt: 3, $not: { $in: [7] } } }), {
    now: 0,
  });
  const reason = (a: number) => {
    const document = encodeObject({ a });
    return toPlain(clause.reason(document, clause.matches(document)));
  };
  const more = { operatorName: "$gt", specifiedAs: { a: { $gt: 3 } } };
  const among = { operatorName: "$in", specifiedAs: { a: { $in: [7] } } };
  const found = { ...more, reason: "comparison succeeded", consideredValue: 5 };
  const isNot = { ...among, reason: "no matching value found in array", consideredValue: 5 };
  assert.deepEqual(reason(5), {
    operatorName: "$and",
    clausesSatisfied: [
      { index: 0, details: found },
      { index: 1, details: { operatorName: "$not", details: isNot } },
    ],
  });
  const failed = { ...more, reason: "comparison failed", consideredValue: 2 };
  assert.deepEqual(reason(2), {
    operatorName: "$and",
    clausesNotSatisfied: [{ index: 0, details: failed }],
  });
});
