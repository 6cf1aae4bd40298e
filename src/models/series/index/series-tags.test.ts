import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import {
  toBinaryString,
  isSameTags,
  SeriesKeyFormatter,
  sortedTags,
  TagsHasher,
  fromBinaryString,
} from "./series-tags.ts";
import type { Tag } from "./series-tags.ts";

const hasher = new TagsHasher();

function hashTags(measurementId: number, tags: readonly Tag[]): number {
  return hasher.hash(measurementId, tags);
}

test("tags compare and hash equally regardless of their input order", () => {
  const tag = fc.tuple(fc.string({ maxLength: 30 }), fc.string({ maxLength: 30 }));
  fc.assert(
    fc.property(fc.uniqueArray(tag, { selector: ([key]) => key, maxLength: 8 }), (tags) => {
      const binary = tags.map(
        ([key, value]) => [toBinaryString(key), toBinaryString(value)] as const,
      );
      const one = sortedTags(binary);
      const other = sortedTags(binary.toReversed());
      assert.ok(isSameTags(one, other));
      assert.equal(hashTags(1, one), hashTags(1, other));
      assert.ok(!isSameTags(one, [...one, ["x", "y"]]));
      for (const text of tags.flat()) assert.equal(fromBinaryString(toBinaryString(text)), text);
    }),
  );
});

test("SeriesKeyFormatter writes series keys as 1.x does", () => {
  const writer = new SeriesKeyFormatter("a b,c=d");
  const tag: Tag = ["k,=", "v w"];
  assert.equal(writer.write([tag]), "a\\ b\\,c=d,k\\,\\==v\\ w");
  assert.equal(writer.write([tag, ["x", "y"]]), "a\\ b\\,c=d,k\\,\\==v\\ w,x=y");
  assert.equal(writer.write([["k", "v"]]), "a\\ b\\,c=d,k=v");
});

test("TagsHasher has very few collisions", () => {
  const seen = new Set<number>();
  const n: Tag = ["n", "0"];
  for (let i = 0; i < 100_000; i++) {
    seen.add(hashTags(1, [["host", `host${i}`], n]));
    seen.add(hashTags(2, [["host", `host${i}`], n]));
  }
  assert.ok(seen.size > 199_980, `${seen.size}`);
  assert.notEqual(hashTags(1, [["a", "bc"]]), hashTags(1, [["ab", "c"]]));
});
