import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { openTestShard } from "../../../test/support/test-shard.ts";
import { appendPreparedChanges, prepareChange, readChangesFrom } from "./changes.ts";

const place = { namespace: "n", bucket: "b" };

test("changes are read back unchanged and numbered in order", async () => {
  const { shard } = await openTestShard();
  const description = {
    updatedFields: documentOf({ a: 1 }),
    removedFields: ["b"],
    truncatedArrays: [{ field: "c", newSize: 2 }],
  };
  const before = encodeObject({ _id: 1 });
  const after = encodeObject({ _id: 1, a: 1 });
  const update = { kind: "update", ...place, id: 1, before, after, description } as const;
  const rename = { kind: "rename", ...place, to: { namespace: "n", bucket: "c" } } as const;
  shard.run((tx) => appendPreparedChanges(tx, [update, rename].map(prepareChange)));
  const [first, second] = readChangesFrom(shard.tip, 1);
  assert.deepEqual({ ...first, ...update }, first);
  assert.deepEqual([second?.number, second?.kind, second?.to], [2, "rename", rename.to]);
  await shard.close();
});
