import assert from "node:assert/strict";
import { test } from "node:test";
import { mapOfRow, mapOperations, ZSpace } from "./rows.ts";

test("mapOfRow() knows the rows of maps, which are all in mapOperations", () => {
  for (const id of [0, 255, 0xfffffffe]) {
    const space = new ZSpace(id);
    for (const row of [space.row(""), space.row("k".repeat(2_000))]) {
      assert.equal(mapOfRow(row), id);
      assert.ok(row >= mapOperations.start && space.end <= mapOperations.end);
    }
  }
  assert.deepEqual(["", "Z", "K\x01\0\0\0\0k"].map(mapOfRow), [undefined, undefined, undefined]);
});
