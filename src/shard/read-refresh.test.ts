import assert from "node:assert/strict";
import { test } from "node:test";
import { bytes } from "../../test/support/test-shard.ts";
import type { Key } from "../base/key.ts";
import { Memtable } from "../store/memtable.ts";
import { LayeredView } from "../store/layered-view.ts";
import type { ReadView } from "../store/base-tree.ts";
import type { KeyRange, ReadSet } from "./commit-history.ts";
import { ReadSetComparison } from "./read-refresh.ts";

const empty: ReadView = { get: () => undefined, range: () => [] };

function state(rows: Readonly<Record<Key, string>>): ReadView {
  const table = new Memtable();
  for (const [key, value] of Object.entries(rows)) table.set(key, bytes(value));
  return new LayeredView(table.image(), [], empty);
}

const before = { a: "1", b: "1", d: "1" };
const toLast = { start: "b", end: undefined };

const cases: readonly {
  readonly reads: Partial<ReadSet>;
  readonly after: Readonly<Record<Key, string>>;
  readonly changed: Key | undefined;
}[] = [
  { reads: { keys: ["a", "x"] }, after: { a: "1", b: "2" }, changed: undefined },
  { reads: { keys: ["x", "a"] }, after: { a: "2" }, changed: "a" },
  { reads: { keys: ["x"] }, after: { x: "1" }, changed: "x" },
  { reads: { ranges: [{ start: "a", end: "c" }] }, after: { a: "1", b: "1" }, changed: undefined },
  { reads: { ranges: [{ start: "a", end: "c" }] }, after: { a: "1", b: "2" }, changed: "b" },
  { reads: { ranges: [{ start: "a", end: undefined }] }, after: { a: "1", b: "1" }, changed: "d" },
  { reads: { ranges: [toLast] }, after: { ...before, c: "" }, changed: "c" },
];

const none: ReadSet = { keys: [], ranges: [] };

/** Returns the first key that has changed, and the number of steps that the comparison took. */
function compare(comparison: ReadSetComparison): {
  readonly changed: Key | undefined;
  steps: number;
} {
  for (let steps = 0; ; steps++) {
    if (comparison.isDone) return { changed: undefined, steps };
    const changed = comparison.step();
    if (changed !== undefined) return { changed, steps: steps + 1 };
  }
}

for (const { reads, after, changed } of cases) {
  test(`ReadSetComparison of ${JSON.stringify(reads)} in ${JSON.stringify(after)}`, () => {
    const states = { before: state(before), after: state(after) };
    assert.equal(compare(new ReadSetComparison({ ...none, ...reads, ...states })).changed, changed);
  });
}

test("ReadSetComparison takes steps in proportion to the rows, and resumes where it stopped", () => {
  const rows: Record<Key, string> = {};
  for (let n = 1000; n < 3500; n++) rows[`k${n}`] = "1";
  const ranges = [{ start: "", end: undefined }];
  const same = { before: state(rows), after: state(rows) };
  const all = new ReadSetComparison({ keys: Object.keys(rows), ranges, ...same });
  assert.deepEqual(compare(all), { changed: undefined, steps: 6 });
  const after = state({ ...rows, k3499: "2" });
  const last = new ReadSetComparison({ ...none, ranges, before: same.before, after });
  assert.deepEqual(compare(last), { changed: "k3499", steps: 3 });
});

test("ReadSetComparison also compares reads that are made between its steps", () => {
  const ranges: KeyRange[] = [];
  const states = { before: state(before), after: state({ ...before, b: "2" }) };
  const comparison = new ReadSetComparison({ keys: ["a"], ranges, ...states });
  assert.equal(comparison.step(), undefined);
  assert.equal(comparison.isDone, true);
  comparison.add("d");
  assert.deepEqual([comparison.isDone, comparison.step()], [false, undefined]);
  ranges.push({ start: "d", end: undefined });
  assert.deepEqual(compare(comparison), { changed: undefined, steps: 1 });
  comparison.add("b");
  assert.deepEqual([comparison.isDone, comparison.step()], [false, "b"]);
});

test("ReadSetComparison reads only rows that may have been written", () => {
  const read: Key[] = [];
  const noting = (view: ReadView): ReadView => ({
    get: (key) => {
      read.push(key);
      return view.get(key);
    },
    range: () => assert.fail("a range was read"),
  });
  const asked: ReadSet[] = [];
  const comparison = new ReadSetComparison({
    keys: ["a", "b"],
    ranges: [{ start: "a", end: "b" }, toLast],
    before: noting(state(before)),
    after: noting(state({ ...before, d: "2" })),
    conflict: (reads) => {
      asked.push(reads);
      return reads.ranges[0] === toLast ? { key: "d" } : undefined;
    },
  });
  assert.equal(compare(comparison).changed, "d");
  assert.equal(asked.length, 3);
  assert.deepEqual(read, ["d", "d"]);
});
