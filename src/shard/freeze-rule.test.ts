import assert from "node:assert/strict";
import { test } from "node:test";
import { FreezeRule } from "./freeze-rule.ts";

const MB = 1024 * 1024;

test("FreezeRule lets only a memtable of small rows reach the full size", () => {
  const frozenAt = (sizeMb: number, rowBytes: number): number => {
    const rule = new FreezeRule(sizeMb * MB);
    let mb = 1;
    while (!rule.isDue({ activeBytes: mb * MB, activeKeys: (mb * MB) / rowBytes }, MB)) mb++;
    return mb;
  };
  assert.deepEqual([4, 64, 256].map((size) => frozenAt(size, 150)), [4, 64, 256]);
  assert.deepEqual([4, 64, 256].map((size) => frozenAt(size, 4_000)), [4, 16, 208]);
});
