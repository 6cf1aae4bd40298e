import assert from "node:assert/strict";
import { test } from "node:test";
import { namespaceIdOfMapRow, allMapRows, ZMapKeyspace } from "./rows.ts";

test("namespaceIdOfMapRow() knows the rows of maps, which are all in allMapRows", () => {
  for (const id of [0, 255, 0xfffffffe]) {
    const space = new ZMapKeyspace(id);
    for (const row of [space.row(""), space.row("k".repeat(2_000))]) {
      assert.equal(namespaceIdOfMapRow(row), id);
      assert.ok(row >= allMapRows.start && space.end <= allMapRows.end);
    }
  }
  assert.deepEqual(["", "Z", "K\x01\0\0\0\0k"].map(namespaceIdOfMapRow), [
    undefined,
    undefined,
    undefined,
  ]);
});
