import assert from "node:assert/strict";
import { test } from "node:test";
import { groupTagEntries } from "../../../../test/support/tag-entries.ts";
import { finishSteps } from "../../../base/steps.ts";
import { pointsOf, seriesBatch } from "../../../../test/support/series-batch.ts";
import { openSeriesFixture } from "../../../../test/support/series-fixture.ts";
import { WriteBatchDataSource } from "./write-batch-data-source.ts";

test("WriteBatchDataSource reads the points of batches alone, with stored tags", async () => {
  const { a, b, write, data } = await openSeriesFixture();
  await write(a, 1n);
  await write(b, 1n);
  const stored = data();
  const { policyId } = b;
  const written = seriesBatch([{ ...b, time: 7n, fields: { 0: 3 } }], { policyId });
  const batch = new WriteBatchDataSource(stored, [written]);
  assert.equal(batch.policyId("db", ""), policyId);
  assert.deepEqual(finishSteps(batch.measurementNames(policyId, () => true)), ["cpu"]);
  const cpu = batch.measurement(policyId, "cpu");
  assert.ok(cpu);
  assert.deepEqual([...finishSteps(batch.allSeries(cpu))], [b.seriesId]);
  assert.deepEqual([...finishSteps(batch.seriesWithTag(cpu, "host", "a"))], []);
  assert.deepEqual([...finishSteps(batch.seriesWithTag(cpu, "host", "b"))], [b.seriesId]);
  assert.deepEqual(
    groupTagEntries(batch.tagValues(cpu, "host")).map(([value]) => value),
    ["b"],
  );
  assert.deepEqual(batch.tagsOf(cpu, b.seriesId), [["host", "b"]]);
  const points = pointsOf(batch.scan(b, [0], { from: 0n, to: 9n }), [0]);
  assert.deepEqual(points, [{ time: 7n, fields: { 0: 3 } }]);
  stored.release();
});
