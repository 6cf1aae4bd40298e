import assert from "node:assert/strict";
import { test } from "node:test";
import { ColumnProfile } from "./column-profile.ts";

test("ColumnProfile keeps the first cell with each trait", () => {
  const profile = new ColumnProfile();
  for (const [line, cell] of ["1", "NA", "1,5", "x", "y"].entries()) profile.add(cell, line);
  assert.deepEqual([profile.values, profile.texts], [2, 2]);
  assert.deepEqual(profile.traits.text, { cell: "x", line: 3 });
  assert.deepEqual(profile.numbers["."].misfit, { cell: "1,5", line: 2 });
});
