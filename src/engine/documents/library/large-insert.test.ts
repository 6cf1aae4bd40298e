import assert from "node:assert/strict";
import { test } from "node:test";
import { TickingClock } from "../../../../test/support/ticking-clock.ts";
import { SeededRandom } from "../../../ports/seeded-random.ts";
import { SimulatedDisk } from "../../../ports/simulated-disk.ts";
import { MemoryTreeStorage, openMemoryTree } from "../../../store/memory/memory-tree.ts";
import { withCallOrder } from "../../library/ordered-database.ts";
import { openDirectory } from "../../open/open.ts";

test("an insertMany() of few documents that takes long is undone, and then sliced", async (t) => {
  const random = new SeededRandom(1);
  const clock = new TickingClock();
  const openBaseTree = async () => openMemoryTree(new MemoryTreeStorage());
  const parts = { clock, disk: new SimulatedDisk(random), random, openBaseTree };
  const engine = await openDirectory("data", parts, { settings: {}, warn: assert.fail });
  t.after(() => engine.close());
  const bucket = withCallOrder(engine).bucket("orders");
  const documents = Array.from({ length: 2_000 }, (_, _id) => ({ _id, text: "x".repeat(20) }));
  const calls = Promise.all([bucket.insertMany(documents), bucket.count({})]);
  const { shard } = engine.shardParts;
  let wasSliced = false;
  for (let turn = 0; turn < 10 && !wasSliced; turn++) {
    wasSliced = shard.stats.transactions > 0;
    await new Promise<void>((resolve) => clock.soon(resolve));
  }
  const [ids, count] = await calls;
  assert.deepEqual([wasSliced, ids.length, count], [true, 2_000, 2_000]);
});
