import assert from "node:assert/strict";
import { test } from "node:test";
import { fieldTypeCodes } from "../../../models/series/columns/field-type.ts";
import type { PointBatch } from "../../../models/series/columns/series-scan.ts";
import { QueryPointBatch } from "./points.ts";

const summary = { count: 2, min: 1.5, max: 2.5, sum: 4 };
const batch: PointBatch = {
  startHour: 0,
  count: 2,
  firstOffset: 0,
  lastOffset: 1,
  offsets: () => Float64Array.of(0, 1),
  column: () => ({
    type: fieldTypeCodes.float,
    values: Float64Array.of(1.5, 2.5),
    present: undefined,
  }),
  summary: () => summary,
};

test("QueryPointBatch gives no summary of a column whose values a cast changes", () => {
  const binding = {
    slots: [
      { name: "v", type: "float" },
      { name: "v", type: "integer" },
      { name: "w", type: "float" },
    ],
    places: [0, 1, -1],
    tagSlots: new Map(),
    isRows: false,
    castSlots: new Set([1]),
  } as const;
  const points = new QueryPointBatch(batch, binding, []);
  assert.equal(points.summary(0), summary);
  assert.equal(points.summary(1), undefined);
  assert.equal(points.summary(2), "absent");
  assert.deepEqual(points.column(1)?.values, Float64Array.of(1, 2));
});
