import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { TagValueBlockReader, TagValueBlockWriter } from "./tag-value-block.ts";

test("TagValueBlockReader reads back values and ids, and compares in string order", () => {
  const ids = fc
    .uniqueArray(fc.nat({ max: 0xffffffff }), { minLength: 1, maxLength: 40 })
    .map((list) => Uint32Array.from(list).sort());
  const value = fc.oneof(fc.stringMatching(/^[ab\0ÿ]{0,5}$/), fc.constant("x".repeat(90)));
  const writer = new TagValueBlockWriter();
  fc.assert(
    fc.property(fc.array(fc.tuple(value, ids), { maxLength: 30 }), value, (entries, other) => {
      const sorted = entries.toSorted(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0));
      writer.clear();
      for (const [each, its] of sorted) writer.add(each, its);
      const block = new TagValueBlockReader(
        Buffer.concat([Buffer.from("at"), writer.written()]),
        2,
      );
      for (const [each, its] of sorted) {
        assert.ok(block.next());
        assert.equal(block.value, each);
        assert.equal(Math.sign(block.compare(other)), each < other ? -1 : each > other ? 1 : 0);
        const read = new Uint32Array(block.count + 1);
        block.copyIds(read, 1);
        assert.deepEqual(read.subarray(1), its);
        assert.deepEqual(block.readIds(), its);
      }
      assert.ok(!block.next());
    }),
  );
});
