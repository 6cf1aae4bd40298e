import assert from "node:assert/strict";
import { test } from "node:test";
import type { Column } from "../../../models/series/columns/column.ts";
import { fieldTypeCodes } from "../../../models/series/columns/field-type.ts";
import type { FieldType } from "../../../models/series/columns/field-type.ts";
import type { PointBatch } from "../../../models/series/columns/series-scan.ts";
import type { MixedTypeColumn } from "./cast-column.ts";
import { castColumn, mergeMixedTypeColumns, mergeMixedTypeSummaries } from "./cast-column.ts";

const floats = { type: fieldTypeCodes.float, values: Float64Array.of(1.5, 0, -2.5) } as const;
const integers = { type: fieldTypeCodes.integer, values: Float64Array.of(0, 7, 8) } as const;
const texts = { type: fieldTypeCodes.string, values: ["a", "b", "c"] } as const;
const columns: readonly (Column | undefined)[] = [
  { ...floats, present: Uint8Array.of(1, 0, 1) },
  { ...integers, present: Uint8Array.of(0, 1, 1) },
  { ...texts, present: undefined },
  undefined,
];
const summary = { count: 2, min: 7, max: 8, sum: 15 };
const batch: PointBatch = {
  startHour: 0,
  count: 3,
  firstOffset: 0,
  lastOffset: 2,
  offsets: () => Float64Array.of(0, 1, 2),
  column: (place) => columns[place],
  summary: (place) => (columns[place] === undefined ? "absent" : summary),
};

function mixed(type: MixedTypeColumn["type"], ...places: readonly number[]): MixedTypeColumn {
  const types = [
    fieldTypeCodes.float,
    fieldTypeCodes.integer,
    fieldTypeCodes.string,
    fieldTypeCodes.boolean,
  ] as const;
  const forms = places.map((place) => ({ place, type: types[place] ?? fieldTypeCodes.float }));
  return { type, forms, setType: undefined };
}

test("castColumn() converts between numeric types, but never to strings", () => {
  const all = { present: undefined };
  assert.deepEqual(castColumn({ ...floats, ...all }, "integer")?.values, Float64Array.of(1, 0, -2));
  assert.equal(castColumn({ ...integers, ...all }, "float")?.type, fieldTypeCodes.float);
  assert.equal(castColumn({ ...integers, ...all }, "string"), undefined);
  assert.equal(castColumn({ ...texts, ...all }, "float"), undefined);
});

test("mergeMixedTypeColumns() combines the type variants of a field, preferring the first", () => {
  const numbers = (...places: number[]): unknown =>
    mergeMixedTypeColumns(batch, mixed("float", ...places));
  const all = { type: fieldTypeCodes.float, present: undefined };
  assert.deepEqual(numbers(0, 1, 2), { ...all, values: Float64Array.of(1.5, 7, -2.5) });
  assert.deepEqual(numbers(1, 0), { ...all, values: Float64Array.of(1.5, 7, 8) });
  assert.deepEqual(mergeMixedTypeColumns(batch, mixed("string", 1, 2)), {
    type: fieldTypeCodes.string,
    values: ["a", "", ""],
    present: Uint8Array.of(1, 0, 0),
  });
  assert.equal(mergeMixedTypeColumns(batch, mixed("boolean", 0, 1, 2, 3)), undefined);
});

test("mergeMixedTypeColumns() converts to the set type, except in casts to the written type", () => {
  const set = (type: MixedTypeColumn["type"], setType: FieldType, ...places: number[]): unknown => {
    return mergeMixedTypeColumns(batch, { ...mixed(type, ...places), setType })?.values;
  };
  assert.deepEqual(set("string", fieldTypeCodes.string, 0, 1), ["1.5", "7", "-2.5"]);
  assert.deepEqual(set("float", fieldTypeCodes.integer, 1), Float64Array.of(0, 7, 8));
  assert.deepEqual(set("string", fieldTypeCodes.float, 2), ["a", "b", "c"]);
  assert.equal(set("float", fieldTypeCodes.float, 2), undefined);
});

test("mergeMixedTypeSummaries() uses the summary of a sole variant if the cast preserves values", () => {
  assert.equal(mergeMixedTypeSummaries(batch, mixed("float", 3, 1)), summary);
  assert.equal(mergeMixedTypeSummaries(batch, mixed("integer", 0, 3)), undefined);
  assert.equal(mergeMixedTypeSummaries(batch, mixed("float", 2)), undefined);
  assert.equal(mergeMixedTypeSummaries(batch, mixed("float", 0, 1)), undefined);
  assert.equal(mergeMixedTypeSummaries(batch, mixed("float", 3)), "absent");
});
