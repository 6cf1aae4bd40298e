import assert from "node:assert/strict";
import { test } from "node:test";
import { FastTagParser } from "./fast-tag-parser.ts";

const plainTags = new FastTagParser();

function read(key: string): unknown {
  const bytes = Buffer.from(`${key} v=1`);
  return plainTags.read(bytes, 1, key.length);
}

test("FastTagParser reads ascending tags", () => {
  assert.deepEqual(read("m"), []);
  assert.deepEqual(read("m,a=1,b=xy"), [
    ["a", "1"],
    ["b", "xy"],
  ]);
});

test("FastTagParser reuses the object of a tag that is unchanged at the same position", () => {
  const first = plainTags.read(Buffer.from("m,a=1,b=2,c=3"), 1, 13);
  const second = plainTags.read(Buffer.from("m,a=1,b=22,c=3"), 1, 14);
  assert.deepEqual(second, [
    ["a", "1"],
    ["b", "22"],
    ["c", "3"],
  ]);
  assert.deepEqual(
    first?.map((tag, place) => tag === second?.[place]),
    [true, false, true],
  );
  assert.deepEqual(read("m,a=1,b=2,c=33"), [
    ["a", "1"],
    ["b", "2"],
    ["c", "33"],
  ]);
  assert.deepEqual(read("m,a=1,b=2"), [
    ["a", "1"],
    ["b", "2"],
  ]);
  assert.equal(read("m,b=1,b=2"), undefined);
  plainTags.forget();
  assert.deepEqual(read("m,a=1"), [["a", "1"]]);
});

test("FastTagParser declines unusual tags", () => {
  for (const key of ["m,", "m,a", "m,=1", "m,a=", "m,a=1,", "m,a=b=c", "m,b=1,a=1", "m,a=1,a=2"]) {
    assert.equal(read(key), undefined, key);
  }
  assert.equal(read("m,time=1"), undefined);
});
