import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { openTestShard } from "../../../test/support/test-shard.ts";
import { BucketWriter } from "./bucket-writer.ts";
import { withIndex } from "./bucket.ts";
import { BucketCatalog } from "./catalog.ts";
import { checkBucketIntegrity } from "./check-bucket.ts";
import { newIndexFromDefinition } from "./define-index.ts";
import { documentRowPrefix, indexEntryPrefix, rowRangeOfPrefix } from "./rows.ts";

test("checkBucketIntegrity() reports missing and extra index entries and wrong statistics", async () => {
  const { shard } = await openTestShard({ memtableBytesMax: 64 * 1024 * 1024 });
  const catalog = new BucketCatalog();
  const find = () => catalog.find(shard.tip, 0, "b") ?? assert.fail();
  const check = () => [...checkBucketIntegrity(shard.tip, find())].at(-1) ?? assert.fail();
  shard.run((tx) => {
    let bucket = catalog.create(tx, { namespaceId: 0, name: "b", uuid: Buffer.alloc(16) });
    for (const name of ["a", "b"]) {
      const index =
        newIndexFromDefinition(bucket, { key: documentOf({ [name]: 1 }) }) ?? assert.fail();
      bucket = withIndex(bucket, { ...index, state: "ready", id: catalog.allocateId(tx) });
    }
    catalog.save(tx, bucket);
    const writer = new BucketWriter({ tx, catalog, bucket, fullName: "global.b" });
    for (let at = 0; at < 100; at++) writer.insert(encodeObject({ _id: at, a: at, b: [at, -at] }));
    writer.finish();
  });
  const { found, figures, indexes } = check();
  assert.deepEqual(found, figures);
  assert.deepEqual(indexes, [
    { name: "a_1", keys: 100, missing: 0, extra: 0 },
    { name: "b_1", keys: 199, missing: 0, extra: 0 },
  ]);
  shard.run((tx) => {
    const {
      id,
      indexes: [a],
    } = find();
    const rowsOf = (head: string) => {
      const { start, end } = rowRangeOfPrefix(head);
      return Array.from(tx.range(start, end), ([row]) => row);
    };
    const [first = ""] = rowsOf(documentRowPrefix(id));
    for (const row of [first, ...rowsOf(indexEntryPrefix(a?.id ?? 0)).slice(-2)]) tx.delete(row);
  });
  const damaged = check();
  assert.deepEqual([damaged.found.documents, damaged.figures.documents], [99, 100]);
  const counts = damaged.indexes.map(({ missing, extra }) => [missing, extra]);
  assert.deepEqual(counts, [
    [2, 1],
    [0, 1],
  ]);
  await shard.close();
});
