import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeKeyU32, readKeyU32 } from "../base/key.ts";
import type { ReadView } from "./base-tree.ts";
import { LayeredView } from "./layered-view.ts";
import { Memtable } from "./memtable.ts";
import { SKIPPED_ROWS_MAX, ValueSearch } from "./value-search.ts";

const noRows: ReadView = { get: () => undefined, range: () => [] };

function viewOf(values: readonly Buffer[]): ReadView {
  const memtable = new Memtable();
  for (const [n, value] of values.entries()) memtable.set(encodeKeyU32(n), value);
  return new LayeredView(memtable.image(), [], noRows);
}

test("a search finds exactly the equal values, wherever the others differ", () => {
  for (const length of [0, 1, 2, 15, 16, 17, 40, 512, 513]) {
    const value = Buffer.alloc(length, 1);
    const others = Array.from({ length }, (_, at) => Buffer.from(value).fill(2, at, at + 1));
    const view = viewOf([...others, value, Buffer.alloc(length + 1, 1), value]);
    const search = new ValueSearch(value);
    const found = [...view.range("", undefined, { search })]
      .filter((row) => search.matches(row[1]))
      .map(([key]) => readKeyU32(key, 0));
    assert.deepEqual(found, [length, length + 2]);
  }
});

test("a search leaves out short sequences of rows, and counts them", () => {
  const view = viewOf(Array.from({ length: 1_000 }, () => Buffer.from("a")));
  for (const reverse of [false, true]) {
    const search = new ValueSearch(Buffer.from("b"));
    const rows = view.range("", undefined, { reverse, search });
    const skipped = Array.from(rows, () => search.takeSkipped());
    assert.deepEqual(skipped, [SKIPPED_ROWS_MAX, SKIPPED_ROWS_MAX, SKIPPED_ROWS_MAX, 228]);
  }
});

test("a search does not make later scans jump over the rows that its base left out", () => {
  const base = viewOf(Array.from({ length: 100 }, () => Buffer.from("a")));
  const top = new Memtable();
  for (let n = 50; n < 70; n++) top.set(encodeKeyU32(n), null);
  const view = new LayeredView(top.image(), [], base);
  const search = new ValueSearch(Buffer.from("b"));
  assert.equal([...view.range("", undefined, { search })].length, 1);
  assert.equal([...view.range("", undefined)].length, 80);
});
