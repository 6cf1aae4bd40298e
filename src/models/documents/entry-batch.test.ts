import assert from "node:assert/strict";
import { test } from "node:test";
import { keyU32 } from "../../base/key.ts";
import { EntryBatch } from "./entry-batch.ts";

test("EntryBatch returns the entries of several runs in the order of their keys", () => {
  const batch = new EntryBatch();
  const entries = Array.from({ length: 10_000 }, (_, at) => {
    const scattered = keyU32(Math.imul(at, 0x9e_37_79_b1) >>> 0);
    return { row: scattered + "\xff".repeat(at % 300), idBytes: at };
  });
  for (const { row, idBytes } of entries) batch.add(row, idBytes);
  assert.equal(batch.bytes, entries.reduce((sum, { row }) => sum + 4 + row.length, 0));
  const taken = entries.map(() => batch.take());
  assert.deepEqual(taken, entries.toSorted((a, b) => (a.row < b.row ? -1 : 1)));
  assert.equal(batch.take(), undefined);
});
