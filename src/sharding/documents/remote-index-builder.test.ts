import assert from "node:assert/strict";
import { test } from "node:test";
import { latch } from "../../../test/support/library-database.ts";
import { BucketShards } from "../../../test/support/sharded-buckets.ts";

test("the progress of an index build covers all shards", async (t) => {
  const db = await BucketShards.divided(t, 30);
  const { builder } = db.all.engine(2).documents.shardParts.parts;
  const { opened, open } = latch();
  const build = builder.build;
  const engine = db.all.engine(0);
  t.mock.method(builder, "build", (id: number) => opened.then(() => build.call(builder, id)));
  const progress = () =>
    engine.documents.listIndexes(engine.openSession().context, "b")[0]?.progress;
  const created = db.send({ createIndexes: "b", indexes: [{ key: { k: 1 }, name: "k" }] });
  await db.all.time.advance(1_000);
  assert.equal(progress(), 1 / 3);
  open();
  await db.all.until(created);
  assert.equal(progress(), 1);
});
