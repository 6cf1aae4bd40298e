/** A divided bucket on real processes: MongoDB's driver, the CLI, a backup, and open(). */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { MongoClient } from "mongodb";
import { SHARDS_MAX } from "../../src/cluster/slot-map.ts";
import { open } from "../../src/index.ts";
import { COMMANDS_BEFORE_MOVE } from "../../src/protocols/mongo/connection-mover.ts";
import { runCommand } from "../support/server-process.ts";
import { shardedServers } from "../support/sharded-server.ts";
import { until } from "../support/until.ts";

/** Starts two endless queries, which get separate connections, and kills them. */
async function killEndless(client: MongoClient): Promise<void> {
  const orders = client.db().collection("orders");
  const admin = client.db("admin");
  const numbers = { $range: ["$n", 100_000] };
  const endless = { $sum: { $map: { input: numbers, in: { $sum: numbers } } } };
  const failed = [
    orders.aggregate([{ $group: { _id: endless } }]).toArray(),
    orders.updateMany({}, [{ $set: { endless } }]),
  ].map((run) => assert.rejects(run, { code: 11_601 }));
  let running: { opid: number }[] = [];
  await until(async () => {
    running = (await admin.command({ currentOp: 1, ns: "global.orders" }))["inprog"];
    return running.length === 2;
  });
  // Once this read returns, both queries have started on all shards.
  await orders.countDocuments();
  for (const { opid: op } of running) await admin.command({ killOp: 1, op });
  await Promise.all(failed);
}

/** Runs transactions on one connection, and returns the process that has it afterwards. */
async function processAfterTransactions(client: MongoClient): Promise<number> {
  const orders = client.db().collection("orders");
  for (let n = 0; n < COMMANDS_BEFORE_MOVE; n++) {
    await client.withSession(async (session) => {
      session.startTransaction();
      await orders.updateOne({ n }, { $inc: { saves: 1 } }, { session });
      await session.commitTransaction();
    });
  }
  return (await client.db().command({ hello: 1 }))["connectionId"] % SHARDS_MAX;
}

test("a divided bucket is served by all processes, backed up, and consolidated", async (t) => {
  const servers = shardedServers(t);
  const flags = ["--processes", "2", "--mongo-addr", "127.0.0.1:0"];
  const server = await servers.start(flags);
  const run = async (...args: string[]): Promise<void> => {
    const { code, stderr } = await runCommand(args);
    assert.equal(code, 0, stderr);
  };
  const client = await MongoClient.connect(`mongodb://${server.ready.mongo}/global`);
  t.after(() => client.close());
  const orders = client.db().collection("orders");
  await orders.insertMany(Array.from({ length: 300 }, (_, n) => ({ n, k: n % 30 })));
  const single = await MongoClient.connect(`mongodb://${server.ready.mongo}/global?maxPoolSize=1`);
  t.after(() => single.close());
  let closed = 0;
  single.on("connectionClosed", () => closed++);
  for (const shard of [1, 0]) {
    await run("cluster", "move", "--bucket", "orders", "--shard", String(shard), server.url(""));
    assert.deepEqual([await processAfterTransactions(single), closed], [shard, 0]);
  }
  await single.close();
  const show = async () => (await fetch(server.url("/api/v1/buckets/orders"))).text();
  assert.match(await show(), /"shards":\[0\]/);
  await run("cluster", "divide", "--bucket", "orders", "--key", "k", server.url(""));
  assert.match(await show(), /"documents":300,.*"shards":\[0,1\],"shardKey":\["k"\]/);
  // The readers alternate between pooled connections, which lead to both processes.
  const readers = [1, 2, 3, 4].map(() => orders.find({}, { batchSize: 20 }).toArray());
  for (const found of await Promise.all(readers)) assert.equal(found.length, 300);
  await client.withSession((session) => {
    return session.withTransaction(() => orders.deleteMany({ n: { $lt: 100 } }, { session }));
  });
  const metrics = async () => (await fetch(server.url("/metrics"))).text();
  await until(async () => /documents_deleted_total\S* 100$/m.test(await metrics()));
  await killEndless(client);
  const file = join(servers.folder, "backup");
  const restored = join(servers.folder, "restored");
  await run("backup", server.url(""), file);
  await run("cluster", "move", "--bucket", "orders", "--shard", "1", server.url(""));
  const ask = await servers.connect(server);
  assert.match(await ask("BUCKET.LOCATE", "orders"), /^1,[^,]*,$/);
  assert.equal(await ask("BUCKET.DIVIDE", "orders"), "OK");
  assert.equal(await ask("BUCKET.COUNT", "orders"), "200");
  await client.close();
  await run("restore", file, restored);
  const db = await open(restored, { warn: () => {} });
  assert.equal(
    await db
      .bucket("orders")
      .count({ k: { $gte: 0 } })
      .finally(() => db.close()),
    200,
  );
});
