import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { BucketShards } from "../../../test/support/sharded-buckets.ts";
import { LocalConnection } from "../../engine/library/local-transaction.ts";
import { runTransaction } from "../../engine/library/run-transaction.ts";
import { CATALOG_LEASE_MS } from "../links/catalog-feed.ts";

/** The bucket is on shard 2, and its client on shard 1. */
async function startWithout(t: TestContext, shard: number) {
  const db = await BucketShards.start(t, { balancer: "off" });
  const { all } = db;
  await db.run({ create: "b" });
  await db.move("b", 2);
  all.kill(shard);
  await all.time.advance(CATALOG_LEASE_MS);
  const engine = all.engine(1);
  const connection = new LocalConnection(engine.converse(), all.time, engine);
  const provider = { connected: async () => connection, clock: all.time };
  const transact = (retryMs: number) =>
    runTransaction(provider, (tx) => tx.bucket("b").insert({}), { retryMs });
  return { db, all, engine, transact };
}

for (const shard of [0, 2]) {
  test(`transact() outlasts a slow restart of shard ${shard}`, async (t) => {
    const { db, all, transact } = await startWithout(t, shard);
    const ended = Promise.allSettled([transact(30_000)]);
    await all.time.advance(20_000);
    await all.restart(shard);
    assert.equal((await all.until(ended, 100))[0].status, "fulfilled");
    assert.equal((await db.find("b")).length, 1);
  });

  test(`calls give up and name shard ${shard} if it stays down`, async (t) => {
    const { all, engine, transact } = await startWithout(t, shard);
    const failures = Promise.all([
      assert.rejects(transact(1_000), {
        message: `Transaction not committed: shard ${shard} was not running. Run it again`,
      }),
      assert.rejects(engine.bucket("b").insert({}), {
        code: "UNAVAILABLE",
        message: new RegExp(`^Shard ${shard} is not running`),
      }),
    ]);
    await all.until(failures, 500);
  });
}
