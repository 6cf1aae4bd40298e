import assert from "node:assert/strict";
import { test } from "node:test";
import { keyBytesMax } from "../../store/base-tree.ts";
import {
  bucketDefinitionKey,
  changeLogRowKey,
  indexEntryPrefix,
  encodeIndexEntryValue,
  INDEX_KEY_BYTES_MAX,
  ID_KEY_BYTES_MAX,
  idKeyOffsetInIndexEntry,
  parseBucketDefinitionKey,
  changeNumberOfRowKey,
  truncateKeyWithHash,
} from "./rows.ts";

test("row keys decode to their components", () => {
  assert.deepEqual(parseBucketDefinitionKey(bucketDefinitionKey(7, "café")), {
    namespaceId: 7,
    name: "café",
  });
  assert.equal(changeNumberOfRowKey(changeLogRowKey(2 ** 40 + 5)), 2 ** 40 + 5);
});

test("the id key of an entry is found whatever its length", () => {
  for (const idKey of ["a", "x".repeat(13), "y".repeat(ID_KEY_BYTES_MAX)]) {
    const row = `${indexEntryPrefix(5)}fields${idKey}`;
    assert.equal(row.slice(idKeyOffsetInIndexEntry(row, encodeIndexEntryValue(idKey))), idKey);
  }
});

test("truncateKeyWithHash() preserves the prefix and keeps distinct keys distinct", () => {
  const long = "a".repeat(2_000);
  const keys = [long, `${long}b`].map((key) => truncateKeyWithHash(key, INDEX_KEY_BYTES_MAX));
  assert.notEqual(keys[0], keys[1]);
  for (const key of keys) assert.equal(key.length, INDEX_KEY_BYTES_MAX);
  assert.equal(keys[0]?.slice(0, 900), long.slice(0, 900));
  assert.equal(truncateKeyWithHash("short", INDEX_KEY_BYTES_MAX), "short");
  assert.ok(indexEntryPrefix(1).length + INDEX_KEY_BYTES_MAX + ID_KEY_BYTES_MAX <= keyBytesMax);
});
