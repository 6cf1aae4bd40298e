import assert from "node:assert/strict";
import { test } from "node:test";
import { namespaceIdOfMapRow, allZMapRowsRange, ZMapKeyspace } from "./rows.ts";

test("namespaceIdOfMapRow() knows the rows of maps, which are all in allZMapRowsRange", () => {
  for (const id of [0, 255, 0xfffffffe]) {
    const space = new ZMapKeyspace(id);
    for (const row of [space.row(""), space.row("k".repeat(2_000))]) {
      assert.equal(namespaceIdOfMapRow(row), id);
      assert.ok(row >= allZMapRowsRange.start && space.end <= allZMapRowsRange.end);
    }
  }
  assert.deepEqual(["", "Z", "K\x01\0\0\0\0k"].map(namespaceIdOfMapRow), [
    undefined,
    undefined,
    undefined,
  ]);
});
