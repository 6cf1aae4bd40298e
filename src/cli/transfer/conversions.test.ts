import assert from "node:assert/strict";
import { test } from "node:test";
import { CellConversionCounter } from "./conversions.ts";

test("CellConversionCounter counts by column, and lists a limited number", () => {
  const conversions = new CellConversionCounter();
  for (const cell of ["NA", "-"]) conversions.count("a", "missing", cell);
  assert.deepEqual(conversions.notes(), ["a: 2 values such as NA: left out as missing"]);
  for (let at = 0; at < 104; at++) conversions.count(`c${at}`, "rounded", "1");
  assert.equal(conversions.notes().at(-1), "… and 5 more converted values");
});
