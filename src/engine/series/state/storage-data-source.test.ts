import assert from "node:assert/strict";
import { test } from "node:test";
import { groupTagEntries } from "../../../../test/support/tag-entries.ts";
import { finishSteps } from "../../../base/steps.ts";
import { pointsOf } from "../../../../test/support/series-batch.ts";
import { openSeriesFixture } from "../../../../test/support/series-fixture.ts";
import { hasCode } from "../../../../test/support/test-shard.ts";

test("StorageDataSource gives names, tags and series, and the points of one moment", async () => {
  const { a, b, write, data: now } = await openSeriesFixture();
  await write(a, 1n);
  const data = now();
  await write(a, 2n);
  const policyId = data.policyId("db", "");
  assert.equal(policyId, a.policyId);
  assert.throws(() => data.policyId("none", ""), hasCode("NOT_FOUND"));
  assert.throws(() => data.policyId("db", "none"), hasCode("NOT_FOUND"));
  assert.deepEqual(finishSteps(data.measurementNames(policyId, () => true)), ["cpu"]);
  const cpu = data.measurement(policyId, "cpu");
  assert.ok(cpu);
  assert.deepEqual(cpu.tagKeys, ["host"]);
  assert.deepEqual(
    cpu.fields.map(({ name }) => name),
    ["v"],
  );
  assert.deepEqual([...finishSteps(data.allSeries(cpu))], [a.seriesId, b.seriesId]);
  assert.deepEqual([...finishSteps(data.seriesWithTag(cpu, "host", "b"))], [b.seriesId]);
  assert.deepEqual(
    groupTagEntries(data.tagValues(cpu, "host")).map(([value]) => value),
    ["a", "b"],
  );
  assert.deepEqual(data.tagsOf(cpu, b.seriesId), [["host", "b"]]);
  const points = pointsOf(data.scan(a, [0], { from: 0n, to: 9n }), [0]);
  assert.deepEqual(
    points.map(({ time }) => time),
    [1n],
  );
  data.release();
});
