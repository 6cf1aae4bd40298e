import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeDocument } from "../../bson/write.ts";
import { compileComparisonTest } from "./compare-test.ts";
import { compileFieldsTest } from "./field-test.ts";
import { MISSING_TYPE } from "./value-test.ts";

const fields = Array.from({ length: 70 }, (_, at) => [`f${at}`, at] as const);
const document = encodeDocument(new Map(fields));

test("compileFieldsTest() finds any number of fields in one walk", () => {
  for (const count of [0, 1, 2, 30, 31, 70]) {
    const tests = fields.slice(0, count).map(([name, value]) => {
      return { name, test: compileComparisonTest({ operator: "eq", value }) };
    });
    assert.ok(compileFieldsTest(tests)(document, 0), `${count} fields`);
    const [first] = tests;
    if (first === undefined) continue;
    const wrong = { name: "f69", test: compileComparisonTest({ operator: "eq", value: 0 }) };
    const others = tests.filter(({ name }) => name !== "f69");
    assert.ok(
      !compileFieldsTest([...others, wrong])(document, 0),
      `${count} fields and a wrong one`,
    );
  }
});

test("compileFieldsTest() distinguishes names with a common prefix, and tests missing fields", () => {
  const seen: string[] = [];
  const visit = (name: string) => ({
    name,
    test: (_bytes: Buffer, type: number) => seen.push(`${name} ${type === MISSING_TYPE}`) > 0,
  });
  const alike = encodeDocument(
    new Map([
      ["ab", 1],
      ["a", 2],
    ]),
  );
  assert.ok(compileFieldsTest([visit("a")])(alike, 0));
  assert.ok(compileFieldsTest([visit("abc"), visit("a"), visit("b")])(alike, 0));
  assert.deepEqual(seen.sort(), ["a false", "a false", "abc true", "b true"]);
});
