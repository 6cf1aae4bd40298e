import assert from "node:assert/strict";
import { test } from "node:test";
import { fieldTypeCodes } from "./field-type.ts";
import { MutableColumn } from "./mutable-column.ts";

test("MutableColumn widens signed and unsigned integers, and keeps earlier values", () => {
  const cases = [
    [fieldTypeCodes.integer, BigInt64Array.of(5n, 0n, -(2n ** 63n))],
    [fieldTypeCodes.unsigned, BigUint64Array.of(5n, 0n, 2n ** 64n - 1n)],
  ] as const;
  for (const [type, values] of cases) {
    const column = new MutableColumn(type, 3);
    assert.equal(column.finish(), undefined);
    column.setNumber(0, 5);
    column.setBig(2, values[2] ?? 0n);
    assert.deepEqual(column.finish(), { type, values, present: Uint8Array.of(1, 0, 1) });
  }
});
