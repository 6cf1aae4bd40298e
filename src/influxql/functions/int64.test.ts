import assert from "node:assert/strict";
import { test } from "node:test";
import { addInt, multiplyInt, remainderInt, wrapToInt64, truncateToInt } from "./int64.ts";

const maxInt = 2n ** 63n - 1n;

test("integers wrap as int64 and are doubles while they are safe", () => {
  assert.equal(addInt(1, 2), 3);
  assert.equal(addInt(2 ** 53 - 1, 1), 2n ** 53n);
  assert.equal(addInt(maxInt, 1), -(2n ** 63n));
  assert.equal(multiplyInt(-1, 0), 0);
  assert.equal(wrapToInt64(5n), 5);
  assert.equal(remainderInt(-7, 3), -1);
  assert.equal(remainderInt(7, 0), 0);
  assert.equal(truncateToInt(-2.7), -2);
  assert.equal(truncateToInt(1e300), -(2n ** 63n));
});
