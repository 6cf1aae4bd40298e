import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";

test("entries that a shard records without the meta shard arrive there once", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  const logOf = (shard: number) => all.engine(shard).users.changes;
  all.kill(0);
  for (const operation of ["first", "second"])
    await all.until(logOf(1).record({ name: "ann" }, { operation }));
  // The shard stops after it has sent the first entry.
  t.mock.method(logOf(1), "remove", () => new Promise(() => {}));
  await all.restart(0);
  await all.time.advance(1_000);
  assert.equal(logOf(0).oldest()?.operation, "first");
  await all.restart(1);
  const listed = await all.until(logOf(0).list(() => true, { limit: 10 }));
  assert.deepEqual(
    listed.map(({ operation }) => operation),
    ["second", "first"],
  );
  assert.equal(logOf(1).oldest(), undefined);
});
