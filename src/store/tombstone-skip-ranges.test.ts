import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { logIndex } from "../base/ids.ts";
import type { ReadView } from "./base-tree.ts";
import { openMemoryTree } from "./memory/memory-tree.ts";
import { SortedKeyCursor } from "./memtable/sorted-key-index.ts";
import { Store } from "./store.ts";

const COUNT = 2_000;
const value = Buffer.from("v");
const keyOf = (n: number): string => `q${String(n).padStart(5, "0")}`;
const keysOf = (view: ReadView) => Array.from(view.range("q", "r"), ([key]) => key);

async function filled(t: TestContext, isFlushed: boolean) {
  const store = new Store(openMemoryTree());
  for (let n = 0; n < COUNT; n++) store.put(keyOf(n), value);
  if (isFlushed) store.freeze(logIndex(1));
  await store.flush(logIndex(1));
  const steps = { count: 0 };
  const { advance } = SortedKeyCursor.prototype;
  t.after(() => void (SortedKeyCursor.prototype.advance = advance));
  SortedKeyCursor.prototype.advance = function () {
    steps.count++;
    advance.call(this);
  };
  return { store, steps };
}

for (const isFlushed of [false, true]) {
  const where = isFlushed ? "in the base tree" : "in the memtable";

  for (const reader of ["the tip", "an older mark"]) {
    for (const reverse of [false, true]) {
      test(`a queue ${where} stays cheap, read at ${reader}, reverse: ${reverse}`, async (t) => {
        const { store, steps } = await filled(t, isFlushed);
        for (let n = 0; n < COUNT; n++) {
          const key = keyOf(reverse ? COUNT - 1 - n : n);
          const view = reader === "the tip" ? store.tip : store.view(store.mark());
          store.put(`other${n}`, value);
          const [first] = view.range("q", "r", { limit: 1, reverse });
          assert.equal(first?.[0], key);
          store.delete(key);
          if (n === COUNT / 2) store.freeze(logIndex(2));
        }
        assert.ok(steps.count < 10 * COUNT, `${steps.count} steps`);
      });
    }
  }

  test(`deleted rows ${where} are scanned only once, and rows written later are found`, async (t) => {
    const { store, steps } = await filled(t, isFlushed);
    for (let n = 0; n < COUNT; n++) if (n !== 700) store.delete(keyOf(n));
    const before = store.view(store.mark());
    store.put(keyOf(100), value);
    assert.deepEqual(keysOf(before), [keyOf(700)]);
    steps.count = 0;
    store.put(keyOf(1_500), value);
    assert.deepEqual(keysOf(store.tip), [100, 700, 1_500].map(keyOf));
    assert.deepEqual(keysOf(before), [keyOf(700)]);
    assert.ok(steps.count < 10, `${steps.count} steps`);
  });
}

test("growing range deletions do not scan the same rows again", async (t) => {
  const { store, steps } = await filled(t, false);
  for (let n = 0; n < COUNT; n++) store.deleteRange("q", keyOf(n));
  assert.deepEqual(keysOf(store.tip), [keyOf(COUNT - 1)]);
  assert.ok(steps.count < 10 * COUNT, `${steps.count} steps`);
});
