import assert from "node:assert/strict";
import { test } from "node:test";
import { SeriesHashTable } from "./hash-table.ts";

/** Many series share few hashes, so that colliding entries occupy consecutive slots. */
function entry(seriesId: number): { hash: number; measurementId: number; seriesId: number } {
  return { hash: (seriesId % 500) * 7, measurementId: seriesId % 2, seriesId };
}

function check(table: SeriesHashTable, from: number, to: number): void {
  for (let id = 1; id < to + 50; id++) {
    const { hash, measurementId } = entry(id);
    const found = table.find(hash, measurementId, (seriesId) => seriesId === id);
    assert.equal(found, id >= from && id < to ? id : 0);
  }
  assert.equal(table.count, to - from);
}

test("SeriesHashTable finds its entries after the newest or oldest ones are removed", () => {
  const table = new SeriesHashTable();
  for (let id = 1; id < 3000; id++) table.add(entry(id));
  check(table, 1, 3000);
  table.truncate(2000);
  check(table, 1, 2001);
  table.dropFirst(1500);
  check(table, 1501, 2001);
  for (let id = 2001; id < 2500; id++) table.add(entry(id));
  check(table, 1501, 2500);
  table.truncate(0);
  check(table, 1, 1);
});
