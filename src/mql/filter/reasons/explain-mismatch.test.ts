import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, encodeObject, toPlain } from "../../../../test/support/documents-fixture.ts";
import { must } from "../../../base/assert.ts";
import { cpuWorkMeter } from "../../../base/work-meter.ts";
import { makeCollation } from "../../make-collation.ts";
import { computeInSlices } from "../../pauses.ts";
import { explainMismatch } from "./explain-mismatch.ts";

const age = { properties: { age: { minimum: 18 } }, additionalProperties: false };
const names = { items: { required: ["name"] } };

const texts: readonly (readonly [validator: object, document: object, text: string])[] = [
  [{ $jsonSchema: age }, { age: 5 }, "age is 5: comparison failed for { minimum: 18 }"],
  [{ $jsonSchema: age }, { b: 5 }, "b is not allowed"],
  [{ $jsonSchema: { properties: { a: names } } }, { a: [{}] }, "a.0.name is missing"],
  [{ $jsonSchema: { not: {} } }, {}, "child expression matched"],
  [{ "a.b": { $gt: 5 } }, { a: { b: 3 } }, "a.b is 3: comparison failed for { a.b: { $gt: 5 } }"],
  [{ a: 5, b: 1 }, { b: 1 }, "a: field was missing for { a: 5 }"],
  [{ $expr: "$a" }, { a: 0 }, 'expression did not match for { $expr: "$a" }'],
];

test("explainMismatch() summarizes the first reason", () => {
  for (const [validator, document, text] of texts) {
    const found = explainMismatch(documentOf({ ...validator }), encodeObject({ ...document }));
    assert.equal(found.text, text);
  }
});

test("explainMismatch() leaves out values that are too long", () => {
  const filter = documentOf({ $or: [{ a: 5 }, { a: { $size: 2 } }] });
  const { details } = explainMismatch(filter, encodeObject({ a: "x".repeat(2_000_000) }));
  const size = { operatorName: "$size", reason: "type did not match" };
  assert.deepEqual(toPlain(details), {
    operatorName: "$or",
    clausesNotSatisfied: [
      { index: 0, details: { operatorName: "$eq", reason: "comparison failed" } },
      { index: 1, details: { ...size, consideredType: "string", expectedType: "array" } },
    ],
  });
});

test("explainMismatch() does not describe the earlier clauses again after a pause", () => {
  const branches = Array.from({ length: 200 }, (_, n) => ({ t: "a", s: { $regex: `^s${n}\\b` } }));
  const document = encodeObject({ t: "a", s: "other" });
  const english = must(makeCollation(documentOf({ locale: "en" })));
  let comparisons = 0;
  const compareText = (a: string, b: string): number => {
    comparisons++;
    return english.compareText(a, b);
  };
  const collation = { ...english, compareText };
  for (const validator of [{ $or: branches }, { $nor: [{ $nor: branches }] }]) {
    const expected = explainMismatch(documentOf(validator), document, {
      now: 0,
      collation: english,
    });
    const filter = documentOf(validator);
    const steps = computeInSlices(
      (each) => explainMismatch(filter, each, { now: 0, collation }),
      document,
    );
    let pauses = 0;
    comparisons = 0;
    let step = steps.next();
    for (; step.done !== true; step = steps.next()) pauses++;
    assert.deepEqual(step.value, expected);
    assert.ok(pauses > 20, `${pauses} pauses`);
    assert.ok(
      comparisons >= branches.length && comparisons < 20 * branches.length,
      `${comparisons}`,
    );
  }
});

test("explainMismatch() compiles, describes and shortens many branches in steps", () => {
  const validator = {
    $or: Array.from({ length: 3_000 }, (_, n) => ({ $expr: { $eq: ["$a", n] }, b: n })),
  };
  const document = encodeObject({ a: -1, b: "x".repeat(400) });
  const filter = documentOf(validator);
  const steps = computeInSlices((each) => explainMismatch(filter, each), document);
  for (;;) {
    const before = cpuWorkMeter.done;
    const step = steps.next();
    assert.ok(cpuWorkMeter.done - before < 150_000, `${cpuWorkMeter.done - before} units`);
    if (step.done !== true) continue;
    assert.deepEqual(step.value, explainMismatch(documentOf(validator), document));
    assert.doesNotMatch(JSON.stringify(toPlain(step.value.details)), /consideredValue/);
    return;
  }
});
