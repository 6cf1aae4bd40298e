import assert from "node:assert/strict";
import { test } from "node:test";
import { WriteBatchBuilder } from "./batch-builder.ts";
import { fieldTypeCodes } from "../columns/field-type.ts";

const place = { measurementId: 1, seriesId: 2, seconds: 3, nanos: 4 };

test("WriteBatchBuilder keeps the last value of a repeated field, including 64-bit integers", () => {
  const batch = new WriteBatchBuilder();
  batch.begin({ id: 1, windowHours: 24 });
  batch.addInteger(5, 2n ** 60n);
  batch.addNumber(3, fieldTypeCodes.float, 1);
  batch.addInteger(5, 2n ** 61n);
  batch.addNumber(3, fieldTypeCodes.float, 2);
  batch.endRow(place);
  assert.deepEqual([...batch.fieldIds.subarray(0, batch.fields)], [5, 3]);
  assert.deepEqual([...batch.bigs], [[0, 2n ** 61n]]);
  assert.equal(batch.values[1], 2);
});

test("WriteBatchBuilder.dropRow discards the fields of the unfinished row", () => {
  const batch = new WriteBatchBuilder();
  batch.begin({ id: 1, windowHours: 24 });
  batch.addNumber(1, fieldTypeCodes.float, 1);
  batch.endRow(place);
  batch.addInteger(1, 2n ** 60n);
  batch.dropRow();
  assert.deepEqual([batch.rows, batch.fields, batch.bigs.size], [1, 1, 0]);
});

test("WriteBatchBuilder grows, and is empty after a reset", () => {
  const batch = new WriteBatchBuilder();
  batch.begin({ id: 1, windowHours: 24 });
  for (let row = 0; row < 3000; row++) {
    for (let id = 0; id < 5; id++) batch.addNumber(id, fieldTypeCodes.float, row);
    batch.endRow({ ...place, seconds: row });
  }
  assert.equal(batch.fieldStart[3000], 15_000);
  assert.equal(batch.values[14_999], 2999);
  assert.equal(batch.seconds[2999], 2999);
  batch.begin({ id: 2, windowHours: 1 });
  assert.deepEqual([batch.rows, batch.fields, batch.policyId], [0, 0, 2]);
});
