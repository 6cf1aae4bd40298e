import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import type { Key } from "../../base/key.ts";
import type { ValueOrTombstone } from "../base-tree.ts";
import { packKey } from "../packed-key.ts";
import { RowCache } from "./row-cache.ts";

const keyOf = (number: number): Key => `key:${number}\xff\x00${"k".repeat(number % 7)}`;

const step = fc.oneof(
  { weight: 5, arbitrary: fc.record({ kind: fc.constant("read"), number: fc.nat(60) }) },
  {
    weight: 5,
    arbitrary: fc.record({
      kind: fc.constantFrom("change", "change", "remove"),
      number: fc.nat(60),
      length: fc.oneof(fc.nat(150), fc.nat(5000)),
    }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("clear"), number: fc.constant(0) }) },
);

test("RowCache never returns a value that differs from the tree", () => {
  const program = fc.record({
    bytesMax: fc.constantFrom(0, 50, 2048, 40_000, 4_000_000),
    steps: fc.array(step, { maxLength: 600, size: "max" }),
  });
  let hits = 0;
  let reads = 0;
  fc.assert(
    fc.property(program, ({ bytesMax, steps }) => {
      const tree = new Map<Key, Uint8Array>();
      const cache = new RowCache(bytesMax);
      for (const [at, { kind, number, ...more }] of steps.entries()) {
        const key = keyOf(number);
        if (kind === "clear") {
          tree.clear();
          cache.clear();
        } else if (kind === "read") {
          reads++;
          const found = cache.get(key);
          const expected: ValueOrTombstone = tree.get(key) ?? null;
          if (found === undefined) cache.add(key, expected);
          else hits++;
          if (found !== undefined) assert.deepEqual(found, expected);
        } else {
          const length = "length" in more ? more.length : 0;
          const value = kind === "remove" ? null : Buffer.alloc(length, at % 256);
          if (value === null) tree.delete(key);
          else tree.set(key, value);
          cache.changedAll([{ key, hash: packKey(key).hash, entry: value }]);
        }
      }
    }),
    { numRuns: 200 },
  );
  assert.ok(hits > 100, `${hits} of ${reads}`);
});

test("RowCache grows, wraps and keeps the newest rows", () => {
  const cache = new RowCache(3_000_000);
  const value = Buffer.alloc(100, "v");
  for (let number = 0; number < 60_000; number++) cache.add(`key ${number}`, value);
  assert.equal(cache.get("key 0"), undefined);
  const kept = Array.from({ length: 10_000 }, (_, back) => cache.get(`key ${59_999 - back}`));
  assert.ok(kept.filter((row) => row !== undefined).length > 9500);
  assert.deepEqual(cache.get("key 59999"), value);
  cache.clear();
  assert.equal(cache.get("key 59999"), undefined);
});

test("RowCache returns copies", () => {
  const cache = new RowCache(100_000);
  const value = Buffer.from("value");
  cache.add("key", value);
  value.fill(0);
  const first = cache.get("key");
  assert.deepEqual(first, Buffer.from("value"));
  first?.fill(1);
  assert.deepEqual(cache.get("key"), Buffer.from("value"));
  cache.add("nothing", null);
  assert.equal(cache.get("nothing"), null);
});

test("RowCache grows in small steps, and keeps its rows current meanwhile", () => {
  const cache = new RowCache(8 * 1024 * 1024);
  const count = 40_000;
  for (let number = 0; number < count; number++) {
    const before = cache.bytes;
    cache.add(keyOf(number), Buffer.alloc(100, "old"));
    // The longer value needs a new entry.
    if (number % 2 === 0) cache.changed(keyOf(number / 2), Buffer.alloc(108, "new"));
    assert.ok(cache.bytes - before < 1.5 * 1024 * 1024);
  }
  let hits = 0;
  for (let number = 0; number < count; number++) {
    const found = cache.get(keyOf(number));
    if (found === undefined) continue;
    hits++;
    assert.equal(found?.length, number < count / 2 ? 108 : 100);
  }
  assert.ok(hits > 0.99 * count, `${hits}`);
});
