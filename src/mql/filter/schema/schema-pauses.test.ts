import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, encodeObject } from "../../../../test/support/documents-fixture.ts";
import { cpuWorkMeter } from "../../../base/work-meter.ts";
import { computeInSlices } from "../../pauses.ts";
import type { Pausable } from "../../steps.ts";
import { compileFilter } from "../compile-filter.ts";
import { areLargeFilters, prepareFilter } from "../prepare-filter.ts";
import { explainMismatch } from "../reasons/explain-mismatch.ts";

const COUNT = 400;
/** Compiling all patterns takes more than 3,000,000 units. */
const STEP_WORK_MAX = 100_000;

const list = <T>(at: (n: number) => T) => Array.from({ length: COUNT }, (_, n) => at(n));
const fields = (at: (n: number) => [string, unknown]) => Object.fromEntries(list(at));
const pattern = (n: number): string => `^v${n}[a-z]+$`;
const patterns = list((n) => ({ pattern: pattern(n) }));
const last = `v${COUNT - 1}x`;
const ofField = (s: object) => ({ properties: { s } });
const patternProperties = fields((n) => [pattern(n), { bsonType: "string" }]);

const cases = {
  properties: [
    { properties: fields((n) => [`f${n}`, patterns[n]]) },
    fields((n) => [`f${n}`, `v${n}x`]),
    fields((n) => [`f${n}`, n < 100 ? `v${n}x` : "no"]),
  ],
  anyOf: [ofField({ anyOf: patterns }), { s: last }, { s: "no" }],
  oneOf: [ofField({ oneOf: [...patterns, { minLength: 9 }] }), { s: last }, { s: `${last}xxxx` }],
  items: [ofField({ items: patterns }), { s: list((n) => `v${n}x`) }, { s: list(() => last) }],
  additionalItems: [
    ofField({ items: [{}], additionalItems: { anyOf: patterns } }),
    { s: [1, "v1x", last] },
    { s: [1, "v1x", "no"] },
  ],
  patternProperties: [{ patternProperties }, { [last]: "" }, { a: 1, [last]: 1 }],
  additionalProperties: [
    { additionalProperties: { bsonType: "bool" }, patternProperties },
    { [last]: "", other: true },
    { [last]: "", other: "" },
  ],
  dependencies: [
    { dependencies: fields((n) => [`f${n}`, { properties: { [`f${n}`]: patterns[n] } }]) },
    fields((n) => [`f${n}`, `v${n}x`]),
    fields((n) => [`f${n}`, "no"]),
  ],
} as const;

function finishInShortSteps<T>(steps: Pausable<T>): T {
  for (;;) {
    const before = cpuWorkMeter.done;
    const step = steps.next();
    assert.ok(cpuWorkMeter.done - before < STEP_WORK_MAX, `${cpuWorkMeter.done - before} units`);
    if (step.done === true) return step.value;
  }
}

for (const [name, [$jsonSchema, valid, invalid]] of Object.entries(cases)) {
  test(`a schema with many patterns is checked, compiled and explained in steps: ${name}`, () => {
    const filter = documentOf({ $jsonSchema });
    assert.ok(areLargeFilters([filter]));
    finishInShortSteps(prepareFilter(filter, true));
    const before = cpuWorkMeter.done;
    const { matches } = compileFilter(filter, { now: 0 });
    assert.ok(cpuWorkMeter.done - before < STEP_WORK_MAX);
    const rejected = encodeObject(invalid);
    assert.equal(finishInShortSteps(computeInSlices(matches, encodeObject(valid))), true);
    assert.equal(finishInShortSteps(computeInSlices(matches, rejected)), false);

    const stored = documentOf({ $jsonSchema });
    const explaining = computeInSlices((each) => explainMismatch(stored, each), rejected);
    assert.deepEqual(finishInShortSteps(explaining), explainMismatch(filter, rejected));
  });
}

test("a large schema with an invalid part fails, although no value reaches that part", () => {
  for (const part of [{ pattern: "(" }, { patternProperties: { "(": {} } }]) {
    const filter = documentOf({ $jsonSchema: ofField({ anyOf: [...patterns, part] }) });
    const invalid = /Regular expression is invalid/;
    assert.throws(() => finishInShortSteps(prepareFilter(filter, true)), invalid);
    assert.throws(() => compileFilter(filter, { now: 0 }), invalid);
  }
});
