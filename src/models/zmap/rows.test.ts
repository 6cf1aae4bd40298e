import assert from "node:assert/strict";
import { test } from "node:test";
import { mapOfRow, mapRows, ZSpace } from "./rows.ts";

test("mapOfRow() knows the rows of maps, which are all in mapRows", () => {
  for (const id of [0, 255, 0xfffffffe]) {
    const space = new ZSpace(id);
    for (const row of [space.row(""), space.row("k".repeat(2_000))]) {
      assert.equal(mapOfRow(row), id);
      assert.ok(row >= mapRows.start && space.end <= mapRows.end);
    }
  }
  assert.deepEqual(["", "Z", "K\x01\0\0\0\0k"].map(mapOfRow), [undefined, undefined, undefined]);
});
