import assert from "node:assert/strict";
import { test } from "node:test";
import {
  BucketShards,
  shardKeyValueFor,
  updateCommand,
} from "../../../test/support/sharded-buckets.ts";
import { testSeed } from "../../../test/support/torture.ts";

test("frequent updates of a document do not starve a change of its key", async (t) => {
  const db = await BucketShards.start(t, { seed: testSeed, delayMsMax: 2 });
  await db.run({ insert: "b", documents: [{ _id: 0, k: shardKeyValueFor(2) }] });
  await db.divide("b", "k");
  const load = { isOver: false, n: 0 };
  const clients = Array.from({ length: 9 }, async (_, client) => {
    for (; !load.isOver; load.n++) {
      await db.send(updateCommand({ _id: 0 }, { $inc: { n: 1 } }), client % 3);
    }
  });
  const change = updateCommand({ _id: 0 }, { $set: { k: shardKeyValueFor(1) } });
  await db.run(change).finally(() => (load.isOver = true));
  await db.all.until(Promise.all(clients));
  assert.deepEqual(await db.find("b"), [{ _id: 0, k: shardKeyValueFor(1), n: load.n }]);
  assert.ok(load.n < 100, `${load.n} updates overtook the key change`);
});
