import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeKeyU32 } from "../base/key.ts";
import { openMemoryTree } from "../store/memory/memory-tree.ts";
import { Store } from "../store/store.ts";
import { MemtableFreezePolicy } from "./freeze-policy.ts";

const MB = 1024 * 1024;

test("MemtableFreezePolicy lets only a memtable of small rows reach the full size", () => {
  const frozenAt = (sizeMb: number, rowBytes: number): number => {
    const rule = new MemtableFreezePolicy(sizeMb * MB);
    for (let mb = 1; ; mb++) {
      const activeKeys = (mb * MB) / rowBytes;
      const sizes = { activeBytes: mb * MB, activeRowBytes: mb * MB };
      if (rule.isDue({ ...sizes, activeKeys, activeJumps: activeKeys }, MB)) return mb;
    }
  };
  assert.deepEqual(
    [4, 64, 256].map((size) => frozenAt(size, 150)),
    [4, 64, 256],
  );
  assert.deepEqual(
    [4, 64, 256].map((size) => frozenAt(size, 4_000)),
    [4, 16, 208],
  );
});

test("MemtableFreezePolicy freezes small rows early if they arrive sorted", () => {
  const frozenAt = (step: number): number => {
    const rule = new MemtableFreezePolicy(20 * MB);
    const store = new Store(openMemoryTree());
    const value = Buffer.alloc(200);
    for (let n = 0; !rule.isDue(store, 0); n++)
      store.put(encodeKeyU32(Math.imul(n, step) >>> 0), value);
    return Math.round(store.activeBytes / MB);
  };
  assert.deepEqual([1, -1, 0x9e3779b1].map(frozenAt), [16, 16, 20]);
});

test("MemtableFreezePolicy treats rows as small even if one row is overwritten constantly", () => {
  const rule = new MemtableFreezePolicy(20 * MB);
  const store = new Store(openMemoryTree());
  const small = Buffer.alloc(8);
  const counts = Buffer.alloc(500);
  for (let n = 0; !rule.isDue(store, 0); n++) {
    store.put(encodeKeyU32(Math.imul(n, 0x9e3779b1) >>> 0), small);
    store.put("counts", counts);
  }
  assert.equal(Math.round(store.activeBytes / MB), 20);
});
