import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf } from "../../../test/support/documents-fixture.ts";
import { openTestShard } from "../../../test/support/test-shard.ts";
import {
  listTopicBindings,
  deleteTopicBinding,
  findTopicBinding,
  putTopicBinding,
} from "./bindings.ts";
import type { TopicBucketBinding } from "./bindings.ts";

const target = { namespaceId: 4_000_000_000, bucket: "b" };
const plain = { topic: "t", isPattern: false, target, update: undefined, user: undefined };
const update = {
  filter: documentOf({ _id: "$$event.id" }),
  update: [documentOf({ $set: { a: 1 } })],
  isUpsert: true,
  isMulti: false,
};

const bindings: readonly TopicBucketBinding[] = [
  { namespaceId: 0, name: "a", ...plain },
  { namespaceId: 0, name: "ö", ...plain, topic: "t*", isPattern: true, user: "ann" },
  { namespaceId: 7, name: "a", ...plain, update },
];

test("stored bindings are read back unchanged", async () => {
  const { shard } = await openTestShard();
  await shard.execute((tx) => {
    for (const binding of bindings) putTopicBinding(tx, binding);
  });
  assert.deepEqual(listTopicBindings(shard.tip), bindings);
  assert.deepEqual(listTopicBindings(shard.tip, 7), bindings.slice(2));
  assert.deepEqual(findTopicBinding(shard.tip, 0, "ö"), bindings[1]);
  assert.equal(await shard.execute((tx) => deleteTopicBinding(tx, 0, "a")), true);
  assert.equal(await shard.execute((tx) => deleteTopicBinding(tx, 0, "a")), false);
  assert.deepEqual(listTopicBindings(shard.tip, 0), bindings.slice(1, 2));
  await shard.close();
});
