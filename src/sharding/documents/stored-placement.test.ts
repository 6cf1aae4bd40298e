import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeBucket, encodeBucket } from "../../models/documents/bucket.ts";
import { defaultBucketSettings } from "../../models/documents/catalog.ts";
import { hashedKeyPattern } from "../../models/documents/placement.ts";
import type { BucketPlacement } from "../../models/documents/placement.ts";
import { readStoredPlacement } from "./stored-placement.ts";

function rowOf(placement: BucketPlacement | undefined, id = 1): Buffer {
  const identity = { id, namespaceId: 0, name: "b", uuid: Buffer.alloc(16, id) };
  const rest = { indexes: [], isRemoved: false, hasLongIds: false };
  return encodeBucket({ ...identity, ...rest, settings: defaultBucketSettings, placement });
}

test("readStoredPlacement() agrees with decodeBucket() in any order of rows", () => {
  const move = { shards: [2], id: 7, indexIds: [], phase: "held" } as const;
  const rows = [
    undefined,
    { shards: [1] },
    { shards: [2] },
    { shards: [0, 1], key: hashedKeyPattern(["_id"]) },
    { shards: [1], move },
  ].map((placement) => rowOf(placement));
  for (const row of rows.flatMap((first) => rows.flatMap((second) => [first, second])))
    assert.deepEqual(readStoredPlacement(row), decodeBucket(row, 0, "b").placement);
  assert.equal(readStoredPlacement(undefined), undefined);
});

test("readStoredPlacement() decodes the placement of consecutive buckets once", () => {
  const [first, second] = [1, 2].map((id) => readStoredPlacement(rowOf({ shards: [1] }, id)));
  assert.equal(first, second);
});
