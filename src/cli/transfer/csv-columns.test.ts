import assert from "node:assert/strict";
import { test } from "node:test";
import { Double } from "../../bson/types.ts";
import { ColumnProfile } from "./column-profile.ts";
import { inferCsvColumns } from "./column-types.ts";
import type { ColumnInferenceOptions } from "./column-types.ts";
import { convertCell } from "./csv-columns.ts";
import type { ColumnType } from "./csv-columns.ts";

/** Builds a column from the cells and converts the last cell. */
function last(cells: readonly string[], type?: ColumnType, given: ColumnInferenceOptions = {}) {
  const types = new Map(type === undefined ? [] : [["c", type] as const]);
  const profile = new ColumnProfile();
  for (const [at, cell] of cells.entries()) profile.add(cell, at + 2);
  const [column] = inferCsvColumns(["c"], [profile], { delimiter: ";", types, ...given });
  assert.ok(column);
  return convertCell(cells.at(-1) ?? "", column, () => {});
}

test("convertCell() converts a cell according to the rest of its column", () => {
  assert.equal(last(["1,5", "1.234"]), 1234);
  assert.equal(last(["1.5", "1.234"]), 1.234);
  assert.equal(last(["A1", "B2", "7"]), "7");
  assert.equal(last(["001", "7"]), "7");
  assert.equal(last(["1E5", "12E3", "77"]), "77");
  assert.equal(last(["2.5", "1E5"]), 100_000);
  assert.equal(last(["1E+05"]), 100_000);
  assert.equal(last(["n/a"]), "n/a");
  assert.equal(last(["1", "x", "2"]), "2");
  assert.equal(last(["1.234"]), "1.234");
});

test("convertCell() converts to the declared type", () => {
  assert.equal(last(["5"], "text"), "5");
  assert.deepEqual(last(["5"], "float"), new Double(5));
  assert.equal(last(["1.234"], "integer", { decimal: "," }), 1234);
  assert.equal(last(["TRUE"], "boolean"), true);
  assert.equal(last(["f"], "boolean"), false);
  assert.equal(last(["0.1234567890123456789012"], "float"), 0.12345678901234568);
  assert.equal(Reflect.get(Object(last(["20240131"], "date")), "ms"), Date.UTC(2024, 0, 31));
  assert.throws(() => last(["5.5"], "integer"), /c is 5.5: expected a value of type integer/);
  assert.throws(() => last(["1.234"], "float"), /type float, say --decimal/);
});
