import assert from "node:assert/strict";
import { test } from "node:test";
import {
  cursorBatchOf,
  BucketShards,
  shardKeyValueFor,
  updateCommand,
} from "../../../test/support/sharded-buckets.ts";
import { must } from "../../base/assert.ts";

test("a read that waits for a shard sees a moving or replaced document once", async (t) => {
  const db = await BucketShards.divided(t, 0, "k");
  const insertOn = (shard: number) => ({
    insert: "b",
    documents: [{ _id: 1, k: shardKeyValueFor(shard) }],
  });
  const remove = { delete: "b", deletes: [{ q: { k: shardKeyValueFor(2) }, limit: 1 }] };
  const moves = [
    () =>
      db.send(updateCommand({ k: shardKeyValueFor(2) }, { $set: { k: shardKeyValueFor(1) } }), 2),
    () => db.send(remove, 2).then(() => db.send(insertOn(1), 2)),
  ];
  // The longer wait outlasts the first snapshot, so the read must begin again.
  for (const [move, waitMs] of moves.flatMap(
    (each) =>
      [
        [each, 200],
        [each, 3_000],
      ] as const,
  )) {
    await db.run({ delete: "b", deletes: [{ q: {}, limit: 0 }] });
    await db.run(insertOn(2));
    const { links } = db.all.shards(0);
    const late = new Promise<void>((resolve) =>
      must(db.all.processes[0]).clock.after(waitMs, resolve),
    );
    const slow = t.mock.method(links, "whenUp", (to: number) => (to === 1 ? late : undefined));
    const read = db.send({ find: "b" });
    await db.all.time.advance(20);
    slow.mock.restore();
    const [found] = await db.all.until(Promise.all([read, move()]));
    assert.deepEqual(cursorBatchOf(found), [
      { _id: 1, k: shardKeyValueFor(waitMs === 200 ? 2 : 1) },
    ]);
  }
});
