import assert from "node:assert/strict";
import { test } from "node:test";
import {
  cursorBatchOf,
  BucketShards,
  cursorIdOf,
  errorCodeOf,
  shardKeyValueFor,
  updateCommand,
} from "../../../test/support/sharded-buckets.ts";
import { mongoErrorCodes } from "../../mql/mql-error.ts";

const insertOn = (shard: number) => ({
  insert: "b",
  documents: [{ _id: 1, k: shardKeyValueFor(shard) }],
});
const remove = (shard: number) => {
  return { delete: "b", deletes: [{ q: { k: shardKeyValueFor(shard) }, limit: 1 }] };
};

test("an insert waits until another shard's insert or delete of the _id is durable", async (t) => {
  const db = await BucketShards.divided(t, 0, "k");
  const cases = [
    [insertOn(2), mongoErrorCodes.DuplicateKey],
    [remove(2), undefined],
  ] as const;
  for (const [write, code] of cases) {
    const sync = db.holdSyncs(2);
    assert.ok(await db.all.isPending(db.send(write)));
    const inserted = db.send(insertOn(1));
    assert.ok(await db.all.isPending(inserted));
    sync();
    assert.equal(errorCodeOf(await db.all.until(inserted)), code);
  }
});

test("a transaction's change events for one _id keep their order across shards", async (t) => {
  const db = await BucketShards.divided(t, 0, "k");
  const stream = await db.run({ aggregate: "b", pipeline: [{ $changeStream: {} }], cursor: {} });
  const transaction = db.transaction(1);
  const replace = updateCommand({ _id: 1 }, { k: shardKeyValueFor(1) });
  const update = updateCommand({ _id: 1 }, { $set: { a: 1 } });
  for (const command of [insertOn(2), replace, update, remove(1), insertOn(0)]) {
    assert.equal((await transaction.ask(command))["n"], 1);
  }
  await transaction.commit();
  const events = cursorBatchOf(await db.run({ getMore: cursorIdOf(stream), collection: "b" }));
  const kinds = events.map(({ operationType }) => operationType);
  assert.deepEqual(kinds, ["insert", "replace", "update", "delete", "insert"]);
});
