import assert from "node:assert/strict";
import { test } from "node:test";
import { logIndex } from "../base/ids.ts";
import { CHANGED_ROWS_MAX, ChangedRows } from "./changed-rows.ts";

function take(rows: ChangedRows, index: number) {
  const keys = rows.peek();
  rows.forget(index);
  return keys;
}

test("ChangedRows returns a row until a view has its record", () => {
  const rows = new ChangedRows();
  rows.onWrite("a", "a", logIndex(1));
  rows.onWrite("b", "b", logIndex(2));
  assert.deepEqual([take(rows, 1), take(rows, 2), take(rows, 2)], [["a", "b"], ["b"], []]);
});

test("ChangedRows lists neither a range nor too many rows", () => {
  const rows = new ChangedRows();
  rows.onWrite("", undefined, logIndex(2));
  assert.deepEqual([take(rows, 1), take(rows, 2), take(rows, 2)], [undefined, undefined, []]);
  for (let n = 0; n <= CHANGED_ROWS_MAX; n++) rows.onWrite(`${n}`, `${n}`, logIndex(3));
  assert.deepEqual([take(rows, 3), take(rows, 3)], [undefined, []]);
});
