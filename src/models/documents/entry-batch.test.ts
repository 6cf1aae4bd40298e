import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { encodeKeyBytes, encodeKeyU32 } from "../../base/key.ts";
import { IndexEntryBatch } from "./entry-batch.ts";

/** Returns the number of steps of the sort. */
function check(keys: readonly string[]): number {
  const batch = new IndexEntryBatch("head");
  const entries = keys.map((key, id) => {
    const idKey = encodeKeyU32(id) + "i".repeat(id % 3);
    batch.add(key, idKey);
    return `head${key}${idKey} ${idKey.length}`;
  });
  const steps = Array.from(batch.sort()).length;
  const taken = keys.map(() => batch.take()).map((each) => `${each?.row} ${each?.idBytes}`);
  assert.ok(entries.sort().every((entry, at) => entry === taken[at]));
  assert.equal(batch.take(), undefined);
  return steps;
}

test("IndexEntryBatch returns its entries in the order of their row keys", () => {
  const key = fc
    .string({ unit: fc.constantFrom("\0", "a", "\xff"), maxLength: 5 })
    .map(encodeKeyBytes);
  const keys = fc.array(key, { maxLength: 200, size: "max" });
  fc.assert(fc.property(keys, (given) => void check(given)));
});

test("IndexEntryBatch sorts many entries in several steps", () => {
  const keys = Array.from(
    { length: 40_000 },
    (_, at) => `\x10${encodeKeyU32((at * 7_919) % 9_973)}`,
  );
  assert.ok(check(keys) > 5);
});
