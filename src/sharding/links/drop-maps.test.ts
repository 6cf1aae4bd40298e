import assert from "node:assert/strict";
import { test } from "node:test";
import { createMaps, entryCounts } from "../../../test/support/sharded-maps.ts";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";

test("the map of a purged namespace is deleted, even on a shard that was down", async (t) => {
  const all = await SimulatedShards.start(t, { count: 4 });
  await createMaps(all);
  const { namespaces } = all.engine(0);
  for (const name of ["global", "m1", "m2", "m3"]) await all.engine(0).zmap(name).set("k", "v");
  all.kill(2);
  for (const name of ["m1", "m2", "m3"]) await all.until(namespaces.remove(name));
  for (const name of ["m1", "m2"]) await all.until(namespaces.purge(name));
  await all.restart(2);
  assert.deepEqual(entryCounts(all), [1, 0, 0, 1]);
});
