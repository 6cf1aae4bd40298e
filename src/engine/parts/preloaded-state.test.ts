import assert from "node:assert/strict";
import { test } from "node:test";
import { BucketShards } from "../../../test/support/sharded-buckets.ts";
import { finishSteps } from "../../base/steps.ts";
import { PreloadedState } from "./preloaded-state.ts";

test("PreloadedState keeps only the buckets that need work at the start", async (t) => {
  const db = await BucketShards.start(t, { count: 1 });
  const collation = { locale: "en", strength: 2 };
  const index = { key: { k: 1 }, name: "k" };
  await db.run({ create: "plain" });
  await db.run({ createIndexes: "indexed", indexes: [index] });
  await db.run({ create: "collated", collation });
  await db.run({ createIndexes: "collatedIndex", indexes: [{ ...index, collation }] });
  const state = finishSteps(PreloadedState.read(db.all.engine(0).shardParts.shard.tip));
  assert.deepEqual(
    state.takeBuckets().map(({ name }) => name),
    ["collated", "collatedIndex"],
  );
});
