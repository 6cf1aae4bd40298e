import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";

test("the monitor lists keys on all shards, and its bulk task deletes them", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const many = Array.from({ length: 900 }, (_, n) => `a:${n}`);
  const keys = [...many, "b", "c:1", "c:2", "d", "e"];
  await all.connect(1).pipeline(...keys.map((key) => `SET ${key} 1`));
  const monitor = all.engine(0).monitors.of("global");
  const first = await all.until(monitor.keys({ separator: ":", limit: 3 }));
  assert.deepEqual([first.levels, first.items.map(({ key }) => key)], [["a:", "c:"], ["b"]]);
  const second = await all.until(monitor.keys({ separator: ":", after: first.next }));
  assert.deepEqual(
    second.items.map(({ key }) => key),
    ["d", "e"],
  );
  const { before, behind } = await all.until(monitor.keys({ prefix: "cc" }));
  assert.deepEqual([before, behind], ["c:2", "d"]);
  await all.until(monitor.startTask({ action: "delete-keys", filter: { prefix: "a:" } }));
  await all.time.advance(2_000);
  assert.equal(await all.connect(2).call("DBSIZE"), "5");
});
