import assert from "node:assert/strict";
import { test } from "node:test";
import { Measurement } from "../catalog/measurement.ts";
import { ShardGroupFieldLayout, MeasurementFieldLayout } from "./measurement-field-layout.ts";

test("MeasurementFieldLayout finds the shard group of a time among those of several policies", () => {
  const shape = new MeasurementFieldLayout(
    new Measurement({ id: 1, databaseId: 1, name: "m" }, {}),
  );
  assert.equal(shape.selectGroup(1, 5), false);
  for (const [policyId, from] of [
    [2, 0],
    [1, 20],
    [1, 0],
    [1, 10],
    [2, 20],
  ] as const) {
    const group = { policyId, from, to: from + 10, isOld: false };
    shape.add(new ShardGroupFieldLayout(group, [from]));
  }
  const found = [
    [1, 9, 0],
    [1, 10, 10],
    [1, 29, 20],
    [2, 0, 0],
  ] as const;
  for (const [policyId, second, from] of found) {
    assert.equal(shape.selectGroup(policyId, second), true);
    assert.deepEqual(shape.current?.group, { policyId, from, to: from + 10, isOld: false });
  }
  for (const [policyId, second] of [
    [1, -1],
    [1, 30],
    [2, 10],
    [3, 0],
  ] as const) {
    assert.equal(shape.selectGroup(policyId, second), false, `${policyId} ${second}`);
  }
});
