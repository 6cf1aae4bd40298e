import assert from "node:assert/strict";
import { test } from "node:test";
import { keyBytesMax } from "../../store/base-tree.ts";
import {
  bucketKey,
  changeKey,
  indexEntryPrefix,
  encodeIndexEntryValue,
  INDEX_KEY_BYTES_MAX,
  ID_KEY_BYTES_MAX,
  idKeyOffset,
  readBucketKey,
  readChangeKey,
  shortenKey,
} from "./rows.ts";

test("row keys decode to their components", () => {
  assert.deepEqual(readBucketKey(bucketKey(7, "café")), { namespaceId: 7, name: "café" });
  assert.equal(readChangeKey(changeKey(2 ** 40 + 5)), 2 ** 40 + 5);
});

test("the id key of an entry is found whatever its length", () => {
  for (const idKey of ["a", "x".repeat(13), "y".repeat(ID_KEY_BYTES_MAX)]) {
    const row = `${indexEntryPrefix(5)}fields${idKey}`;
    assert.equal(row.slice(idKeyOffset(row, encodeIndexEntryValue(idKey))), idKey);
  }
});

test("shortenKey() preserves the prefix and keeps distinct keys distinct", () => {
  const long = "a".repeat(2_000);
  const keys = [long, `${long}b`].map((key) => shortenKey(key, INDEX_KEY_BYTES_MAX));
  assert.notEqual(keys[0], keys[1]);
  for (const key of keys) assert.equal(key.length, INDEX_KEY_BYTES_MAX);
  assert.equal(keys[0]?.slice(0, 900), long.slice(0, 900));
  assert.equal(shortenKey("short", INDEX_KEY_BYTES_MAX), "short");
  assert.ok(indexEntryPrefix(1).length + INDEX_KEY_BYTES_MAX + ID_KEY_BYTES_MAX <= keyBytesMax);
});
