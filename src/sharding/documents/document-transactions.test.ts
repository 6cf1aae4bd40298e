import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { BucketShards, retryableWriteFields } from "../../../test/support/sharded-buckets.ts";
import { testSeed } from "../../../test/support/torture.ts";
import { mongoErrorCodes } from "../../mql/mql-error.ts";
import { sleep } from "../../ports/sleep.ts";

/**
 * Creates clients that increment one counter on shard 2, and retry after conflicts as drivers do.
 */
async function start(t: TestContext) {
  const db = await BucketShards.start(t, { seed: testSeed, delayMsMax: 2, balancer: "off" });
  await db.run({ insert: "b", documents: [{ _id: 0, n: 0 }] });
  await db.move("b", 2);
  let number = 0;
  /** Resolves with the number of tries. */
  const increment = async (client: number, workMs: number): Promise<number> => {
    for (let tries = 1; ; tries++) {
      const inside = { ...retryableWriteFields(client, number++), autocommit: false };
      const updates = [{ q: { _id: 0 }, u: { $inc: { n: 1 } } }];
      await db.send({ update: "b", updates, ...inside, startTransaction: true });
      await sleep(db.all.time, workMs);
      const { code } = await db.send({ commitTransaction: 1, ...inside, $db: "admin" });
      if (code === undefined) return tries;
      assert.equal(code, mongoErrorCodes.WriteConflict);
    }
  };
  return { db, increment };
}

test("transactions that conflict on another shard succeed at their second try", async (t) => {
  const { db, increment } = await start(t);
  const clients = Array.from({ length: 8 }, (_, client) => increment(client, 20));
  assert.equal(Math.max(...(await db.all.until(Promise.all(clients)))), 2);
  assert.deepEqual(await db.find("b"), [{ _id: 0, n: 8 }]);
});

test("short transactions do not starve a long transaction on another shard", async (t) => {
  const { db, increment } = await start(t);
  const short = async () => {
    for (let n = 0; n < 30; n++) await increment(1, 0);
  };
  const [tries] = await db.all.until(Promise.all([increment(2, 100), short()]));
  assert.equal(tries, 2);
});
