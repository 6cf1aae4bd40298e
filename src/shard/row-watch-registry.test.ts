import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { OrderedTree } from "../store/ordered-tree.ts";
import { RANGES_REMOVED_AT_ONCE_MAX, RowWatchRegistry } from "./row-watch-registry.ts";

const row = (key: string) => ({ start: key, end: `${key}\0` });

test("RowWatchRegistry reports for each watch whether something in its ranges was written", () => {
  const rows = new RowWatchRegistry();
  assert.equal(rows.active, false);
  const one = rows.watch([row("b")]);
  const both = rows.watch([row("b"), row("d")]);
  const later = row("b");
  rows.put("a", Buffer.alloc(0));
  rows.put("b0", Buffer.alloc(0));
  rows.deleteRange("b\0", "d");
  assert.deepEqual([one.isTouched, both.isTouched], [false, false]);
  rows.delete("d");
  assert.deepEqual([one.isTouched, both.isTouched], [false, true]);
  rows.deleteRange("a", undefined);
  assert.equal(one.isTouched, true);
  const young = rows.watch([later]);
  assert.equal(young.isTouched, false, "it began after that");
  for (const watch of [one, one, both]) watch.close();
  rows.put("b", Buffer.alloc(0));
  assert.equal(young.isTouched, true);
  young.close();
  assert.equal(rows.active, false);
});

test("RowWatchRegistry.watch() refuses ranges that overlap", () => {
  const rows = new RowWatchRegistry();
  rows.watch([{ start: "b", end: "d" }]);
  assert.throws(() => rows.watch([{ start: "c", end: "e" }]), /must not overlap/);
  assert.throws(() => rows.watch([{ start: "b", end: "e" }]), /must end alike/);
});

test("RowWatchRegistry: a write touches exactly the watches of its rows", () => {
  const aKey = fc.integer({ min: 0, max: 99 }).map((n) => String(n).padStart(2, "0"));
  const property = fc.property(
    fc.array(aKey, { maxLength: 60 }),
    fc.array(fc.tuple(aKey, aKey), { maxLength: 5 }),
    (watched, written) => {
      const rows = new RowWatchRegistry();
      const watches = watched.map((key) => ({ key, watch: rows.watch([row(key)]) }));
      const closed = watches.splice(0, watches.length >> 1);
      for (const { watch } of closed) watch.close();
      for (const [start, end] of written) {
        if (start === end) rows.put(start, Buffer.alloc(0));
        else rows.deleteRange(start, end);
      }
      for (const { key, watch } of watches) {
        const isWritten = written.some(([start, end]) => {
          return key === start ? start <= end : key >= start && key < end;
        });
        assert.equal(watch.isTouched, isWritten, key);
      }
    },
  );
  fc.assert(property, { numRuns: 300 });
});

test("RowWatchRegistry ends its last watch without visiting the ranges", (t) => {
  const rows = new RowWatchRegistry();
  const first = rows.watch([row("a"), row("b")]);
  const deletions = t.mock.method(OrderedTree.prototype, "deleteRange").mock;
  first.close();
  assert.deepEqual([deletions.callCount(), rows.active], [0, false]);
  const second = rows.watch([row("a")]);
  first.close();
  rows.delete("a");
  assert.deepEqual([first.isTouched, second.isTouched], [false, true]);
});

test("RowWatchRegistry removes a large watch with later writes and watches", () => {
  const rows = new RowWatchRegistry();
  const wanted = () => [...rows.wantedRows()].length;
  const ranges = Array.from({ length: RANGES_REMOVED_AT_ONCE_MAX + 1 }, (_, n) => row(`k${n}`));
  const other = rows.watch([row("other")]);
  const large = rows.watch(ranges);
  large.close();
  assert.equal(wanted(), ranges.length + 1);
  const later = rows.watch([row("k0")]);
  assert.equal(wanted(), ranges.length);
  for (const _ of ranges) rows.delete("k1");
  assert.equal(wanted(), 2);
  rows.delete("k0");
  assert.deepEqual([large.isTouched, later.isTouched], [false, true]);

  rows.watch(ranges).close();
  for (const watch of [other, later]) watch.close();
  assert.equal(rows.active, false);
  const last = rows.watch(ranges);
  for (const _ of ranges) rows.delete("other");
  assert.deepEqual([wanted(), last.isTouched], [ranges.length, false]);
});
