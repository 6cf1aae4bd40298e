import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";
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

test("an insertMany() is sliced up to the size of one operation, and fails in slices beyond it", async (t) => {
  const { engine } = await EngineFixture.start(t, { recordBytesMax: 1024 * 1024 });
  const db = withCallOrder(engine);
  const { shard } = engine.shardParts;
  const numbered = (length: number) => Array.from({ length }, (_, _id) => ({ _id }));
  const fitsOperation = (count: number): Promise<boolean> => {
    const undone = new Error("It fits");
    const inserted = db.transact((tx) => {
      tx.bucket("trial").insertMany(numbered(count));
      throw undone;
    });
    return inserted.catch((error) => error === undone);
  };
  let most = 0;
  for (let step = 1 << 14; step >= 128; step >>= 1)
    if (await fitsOperation(most + step)) most += step;
  assert.ok(most > 10_000, `${most} documents`);
  const { mock } = t.mock.method(shard, "run");
  const wasOneOperation = () => mock.calls.some(({ result }) => Array.isArray(result));
  assert.equal((await db.bucket("fits").insertMany(numbered(most))).length, most);
  for (const count of [most + 256, 2 * most])
    await assert.rejects(db.bucket("over").insertMany(numbered(count)), { code: "TOO_LARGE" });
  const failures = mock.calls.filter(({ error }) => error !== undefined).length;
  // Only the commit of the insert that is just too large has found that out.
  assert.deepEqual([wasOneOperation(), failures, await db.bucket("over").count({})], [false, 1, 0]);
});

test("the transaction of an insertMany() may use more memory than that of a client", async (t) => {
  const { engine } = await EngineFixture.start(t);
  const transaction = engine.shardParts.shard.begin({ replacesOperation: true });
  const usual = engine.shardParts.shard.begin();
  const hold = (own: typeof usual) => own.modify("k", () => Buffer.from("v"), 100 * 1024 * 1024);
  hold(transaction);
  assert.throws(() => hold(usual), /Transaction must stay within 67108864 bytes/);
  await transaction.commit();
});
