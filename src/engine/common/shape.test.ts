import assert from "node:assert/strict";
import { test } from "node:test";
import {
  textOrBytesShape,
  checkShape,
  objectWithFields,
  booleanOrNullShape,
  int64Shape,
  listOf,
  numberShape,
  optional,
  recordOf,
  shapeError,
  textShape,
  storableValueShape,
} from "./shape.ts";
import type { Shape } from "./shape.ts";

interface Options {
  readonly name: string;
  readonly size?: number;
}
const options = objectWithFields<Options>({ name: textShape, size: optional(numberShape) }, [
  "createdAt",
]);

test("accepts() distinguishes valid from invalid values", () => {
  const inherited: object = Object.create({ other: 1 }, { name: { value: "a", enumerable: true } });
  const cases: readonly (readonly [Shape, readonly unknown[], readonly unknown[]])[] = [
    [textShape, ["", "a"], [undefined, null, 5]],
    [booleanOrNullShape, [true, false, null], [1, "true", undefined]],
    [
      textOrBytesShape,
      ["a", Buffer.alloc(1), new Int8Array(1)],
      [5, new Float64Array(1), [1], null],
    ],
    [storableValueShape, ["a", Buffer.alloc(1), 5, 5n], [Number.NaN, true, {}, undefined]],
    [int64Shape, [5, -5n, 2n ** 63n - 1n, -(2n ** 63n)], [2n ** 63n, 0.5, 2 ** 60, "5"]],
    [listOf(textShape), [[], ["a"]], ["a", [5], undefined]],
    [recordOf(textShape), [{}, { a: "b" }], [["a"], { a: 5 }, null, Buffer.alloc(1)]],
    [
      options,
      [{ name: "a" }, { name: "a", size: 1, createdAt: 5 }, { name: "a", x: undefined }, inherited],
      [{}, { name: 5 }, { name: "a", Size: 1 }, [], null, "a"],
    ],
  ];
  for (const [shape, right, wrong] of cases) {
    for (const each of right) assert.equal(shape.accepts(each), true, shape.expected);
    for (const each of wrong) assert.equal(shape.accepts(each), false, shape.expected);
  }
});

test("shapeError() names the part that is wrong, its value and what was expected", () => {
  const cases: readonly (readonly [Shape, unknown, string])[] = [
    [options, undefined, "Invalid x undefined: expected an object with name, size"],
    [options, {}, "Invalid x.name undefined: expected text"],
    [options, { name: "a", size: "5" }, 'Invalid x.size "5": expected a number'],
    [
      options,
      { name: "a", Size: 5 },
      "Invalid x.Size 5: expected one of name, size; did you mean size?",
    ],
    [listOf(options), [{ name: "a" }, { name: 5 }], "Invalid x[1].name 5: expected text"],
    [recordOf(textShape), { a: "b", c: 5 }, "Invalid x.c 5: expected text"],
  ];
  for (const [shape, given, message] of cases) {
    assert.equal(shapeError(shape, given, "x").message, message);
    assert.throws(() => checkShape(shape, given, "x"), { code: "INVALID_ARGUMENT", message });
  }
});
