/** Compares a memtable with a plain map, using enough keys for a tree of several levels. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import type { Key } from "../base/key.ts";
import { SeededRandom } from "../ports/seeded-random.ts";
import type { Row } from "./base-tree.ts";
import { LayeredView } from "./layered-view.ts";
import { Memtable } from "./memtable.ts";
import type { MemtableSnapshot } from "./memtable.ts";
import { packKey } from "./packed-key.ts";

const nothing = { get: () => undefined, range: () => [] };
const prefixes = ["a", "a\0\0\0\0", "user:0000000", "\xff\xff\xff", "z".repeat(301)];
const letters = "\0\x01a\x7f\x80\xff";

const shown = ([key, value]: Row) => [key, Buffer.from(value).toString()];

test("Memtable: images and open scans agree with a map while writes continue", () => {
  fc.assert(
    fc.property(fc.noShrink(fc.nat()), (seed) => {
      const random = new SeededRandom(seed);
      const anyKey = (): Key => {
        const rest = Array.from({ length: random.below(7) }, () => letters[random.below(6)]);
        return prefixes[random.below(prefixes.length)] + rest.join("");
      };
      let memtable = new Memtable();
      let model = new Map<Key, string>();
      const states: { image: MemtableSnapshot; rows: Map<Key, string> }[] = [];
      const write = (): void => {
        const key = anyKey();
        const choice = random.below(200);
        if (choice === 0 && key.length > 3) {
          memtable.deleteRange(key, `${key}\x80`);
          for (const each of model.keys())
            if (each >= key && each < `${key}\x80`) model.delete(each);
        } else if (choice < 40) {
          memtable.set(key, null);
          model.delete(key);
        } else {
          const value = String(random.below(1000)).repeat(choice < 50 ? 200 : choice % 4);
          memtable.set(key, Buffer.from(value));
          model.set(key, value);
        }
        if (choice % 5 === 0) memtable.image();
      };
      for (let round = 0; round < 20; round++) {
        for (let n = 0; n < 300; n++) write();
        states.push({ image: memtable.image(), rows: new Map(model) });
        const { image, rows } = states[random.below(states.length)] ?? assert.fail();
        const view = new LayeredView(image, [], nothing);
        const [start = "", end = ""] = [anyKey(), anyKey()].sort();
        const reverse = random.below(2) === 0;
        const expected = [...rows].filter(([key]) => key >= start && key < end);
        expected.sort(([a], [b]) => (a < b === reverse ? 1 : -1));
        const found = Array.from(
          view.range(start, end, { reverse }),
          (row) => (write(), shown(row)),
        );
        assert.deepEqual(found, expected);
        for (const key of [...prefixes, ...Array.from({ length: 50 }, anyKey)]) {
          assert.equal(view.get(key)?.toString(), rows.get(key));
          assert.equal(memtable.lookup(key)?.toString(), model.get(key));
        }
        if (random.below(10) > 0) continue;
        memtable = new Memtable(image);
        model = new Map(rows);
        assert.equal(memtable.rowBytes, image.rowBytes);
      }
    }),
    { numRuns: 8 },
  );
});

test("Memtable finds keys that were chosen to collide", () => {
  const keys: Key[] = [];
  for (let n = 0; keys.length < 200; n++) {
    if ((packKey(`k${n}`).hash & 0x3fe) === 0) keys.push(`k${n}`);
  }
  const absent = keys.pop() ?? assert.fail();
  const memtable = new Memtable();
  for (const key of [...keys, ...keys]) memtable.set(key, Buffer.from(key));
  for (const each of [memtable, new Memtable(memtable.image())]) {
    assert.deepEqual(
      keys.map((key) => each.lookup(key)?.toString()),
      keys,
    );
    assert.equal(each.lookup(absent), undefined);
    assert.equal(each.image().entryCount, keys.length);
  }
});
