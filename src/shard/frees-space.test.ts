import assert from "node:assert/strict";
import { test } from "node:test";
import { bytes } from "../../test/support/test-shard.ts";
import { LayeredView } from "../store/layered-view.ts";
import { Memtable } from "../store/memtable.ts";
import { openMemoryTree } from "../store/memory/memory-tree.ts";
import { isSpaceFreedByWrites } from "./frees-space.ts";
import type { WriteSink } from "./write-overlay.ts";

const rows = new Memtable();
for (const key of ["a", "b", "c"]) rows.set(key, bytes("0123456789"));
const before = new LayeredView(rows.image(), [], openMemoryTree());

const cases: readonly [what: string, writes: (sink: WriteSink) => void, expected: boolean][] = [
  ["nothing", () => {}, true],
  ["a new row", (sink) => sink.put("d", bytes("1")), false],
  ["a row that grows", (sink) => sink.put("a", bytes("0123456789a")), false],
  ["a row that keeps its size", (sink) => sink.put("a", bytes("9876543210")), false],
  ["a row that shrinks", (sink) => sink.put("a", bytes("1")), true],
  ["a deletion", (sink) => sink.delete("a"), true],
  [
    "a deletion of nothing, and a new row",
    (sink) => {
      sink.delete("d");
      sink.deleteRange("d", undefined);
      sink.put("e", bytes("1"));
    },
    false,
  ],
  [
    "a deletion and a smaller row",
    (sink) => {
      sink.delete("a");
      sink.put("d", bytes("012345678"));
    },
    true,
  ],
  [
    "a deletion and a larger row",
    (sink) => {
      sink.delete("a");
      sink.put("d", bytes("0123456789a"));
    },
    false,
  ],
  [
    "a range and a row smaller than it",
    (sink) => {
      sink.put("d", bytes("0".repeat(25)));
      sink.deleteRange("a", "d");
    },
    true,
  ],
];

test("isSpaceFreedByWrites() compares removed bytes with added bytes", () => {
  for (const [what, writes, expected] of cases) {
    assert.equal(isSpaceFreedByWrites(writes, before, 0), expected, what);
  }
});

test("isSpaceFreedByWrites() does not count the allowed bytes", () => {
  const writes = (sink: WriteSink): void => sink.put("d", bytes("0123456789"));
  assert.equal(isSpaceFreedByWrites(writes, before, 10), false);
  assert.equal(isSpaceFreedByWrites(writes, before, 11), true);
});
