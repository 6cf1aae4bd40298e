import assert from "node:assert/strict";
import { test } from "node:test";
import { runCountingSteps } from "../../../../test/support/count-steps.ts";
import { NO_ROW, NewestRowBySeries } from "./newest-row-by-series.ts";

test("NewestRowBySeries.exchange() returns the previous row, even with very many series", () => {
  const table = new NewestRowBySeries();
  for (let id = 0; id < 100_000; id++) assert.equal(table.exchange(id * 7, id), NO_ROW);
  for (let id = 0; id < 100_000; id++) assert.equal(table.exchange(id * 7, id + 1), id);
  assert.equal(table.get(7), 2);
  assert.equal(table.get(8), NO_ROW);
  assert.equal(table.size, 100_000);
  assert.ok(table.bytes <= 100_000 * 8 * 3);
});

test("NewestRowBySeries.sortedIds() lists the series that have a row", () => {
  const table = new NewestRowBySeries();
  for (const id of [9, 0xffffffff, 0, 4]) table.exchange(id, 1);
  table.exchange(4, NO_ROW);
  assert.deepEqual([...table.sortedIds()], [0, 9, 0xffffffff]);
});

test("NewestRowBySeries.presort() sorts many ids in steps, until the next change", () => {
  const table = new NewestRowBySeries();
  const ids = Uint32Array.from({ length: 200_000 }, (_, n) => 3 * n);
  for (const id of ids) table.exchange(id, 1);
  assert.ok(runCountingSteps(table.presort()).steps > 10);
  assert.equal(table.sortedIds(), table.sortedIds());
  assert.deepEqual(table.sortedIds(), ids);
  table.exchange(0, NO_ROW);
  assert.deepEqual(table.sortedIds(), ids.subarray(1));
});
