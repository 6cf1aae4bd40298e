import assert from "node:assert/strict";
import { test } from "node:test";
import { mongoCommandRunner } from "../../../test/support/mongo-fixture.ts";

test("a single shard keeps a shard key, and has all documents of the bucket", async (t) => {
  const ask = await mongoCommandRunner(t);
  await ask({ shardCollection: "test.b", key: { k: 1 }, unique: true, $db: "admin" });
  await ask({ insert: "b", documents: [{ k: 1 }, { k: 2 }, { k: 2 }] });
  const { count, sharded } = await ask({ collStats: "b" });
  assert.deepEqual([count, sharded], [2, true]);
  const indexes = [{ key: { n: 1 }, name: "n", unique: true }];
  const { errmsg } = await ask({ createIndexes: "b", indexes });
  assert.match(String(errmsg), /must begin with the shard key/);
});
