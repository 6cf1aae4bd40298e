import assert from "node:assert/strict";
import { test } from "node:test";
import { finishSteps } from "../../../base/steps.ts";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";
import { Store } from "../../../store/store.ts";

test("DROP DATABASE deletes few ranges, and keeps the measurements between them", async (t) => {
  const { ask, write, writes, models, shard } = await openQueryFixture("first,h=a v=1 0");
  await ask("CREATE DATABASE gone");
  for (const name of ["middle", "last"]) {
    const lines = Array.from({ length: 300 }, (_, n) => `${name}${n},h=b v=2 0`).join("\n");
    await writes.write({ database: "gone", lines: Buffer.from(lines) });
    await write(`${name},h=a v=1 0`);
  }
  const dropped = [...models.catalog.measurements(models.catalog.requireDatabase("gone"))];
  const kept = await ask("SELECT * FROM /.*/");
  assert.match(kept, /first.*last.*middle/);
  const deleteRange = t.mock.method(Store.prototype, "deleteRange");
  assert.equal(await ask("DROP DATABASE gone"), "");
  assert.ok(deleteRange.mock.callCount() < 30);
  for (const model of [models.catalog, models.index]) model.rebuild(shard.tip);
  assert.equal(await ask("SELECT * FROM /.*/"), kept);
  for (const { id } of dropped)
    assert.equal(finishSteps(models.index.seriesOf(shard.tip, id)).length, 0);
});
