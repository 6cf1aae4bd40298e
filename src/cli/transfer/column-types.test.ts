import assert from "node:assert/strict";
import { test } from "node:test";
import { ColumnProfile } from "./column-profile.ts";
import { inferCsvColumns } from "./column-types.ts";

const cases = [
  ["price", "3.99|12.50", "decimal"],
  ["version", "1.10|1.11", "text"],
  ["balance", "1.234,50|-12,00", "float"],
  ["count", "1.234.567|950", "integer"],
  ["phone", "612.345.678", "text"],
  ["mixed", "1,5|2.5", "text"],
  ["huge", "1e+999", "decimal"],
  ["name", "Infinity", "text"],
  ["day", "01.02.2024|01.31.2024", "date"],
  ["build", "2024.1.5", "text"],
] as const;

test("inferCsvColumns() chooses a type that fits every cell", () => {
  for (const [name, cells, label] of cases) {
    const profile = new ColumnProfile();
    for (const [line, cell] of cells.split("|").entries()) profile.add(cell, line);
    assert.equal(inferCsvColumns([name], [profile], { delimiter: ";" })[0]?.label, label, name);
  }
});
