/** Checks that the stored index and statistics rows equal those rebuilt from the documents. */
import assert from "node:assert/strict";
import { asBuffer } from "../../src/base/as-buffer.ts";
import type { Key } from "../../src/base/key.ts";
import { keyToBytes, encodeKeyU8 } from "../../src/base/key.ts";
import { compiledRulesOfBucket } from "../../src/models/documents/bucket-rules.ts";
import { documentIdKey } from "../../src/models/documents/bucket-writer.ts";
import type { Bucket } from "../../src/models/documents/bucket.ts";
import { BucketCatalog } from "../../src/models/documents/catalog.ts";
import { readBucketTotals } from "../../src/models/documents/bucket-totals.ts";
import {
  documentRowPrefix,
  documentModelKeyPrefix,
  indexEntryPrefix,
  encodeIndexEntryValue,
  bucketTotalsKey,
  rowRangeOfPrefix,
} from "../../src/models/documents/rows.ts";
import type { ReadView } from "../../src/store/base-tree.ts";

/**
 * Asserts that each index has exactly the entries of its documents, that array fields are marked as
 * multikey, that the statistics are correct, and that dropped data left no rows behind.
 */
export function checkDocumentRows(view: ReadView): void {
  const expected = new Map<Key, string>();
  for (const bucket of new BucketCatalog().list(view)) expectRows(view, bucket, expected);
  const kinds = [2, 3, 4, 8, 14, 15].map((kind) => documentModelKeyPrefix + encodeKeyU8(kind));
  const found = new Map<Key, string>();
  for (const kind of kinds) {
    const { start, end } = rowRangeOfPrefix(kind);
    for (const [row, value] of view.range(start, end)) found.set(row, hex(value));
  }
  assert.deepEqual(named(found), named(expected));
}

function expectRows(view: ReadView, bucket: Bucket, expected: Map<Key, string>): void {
  const { start, end } = rowRangeOfPrefix(documentRowPrefix(bucket.id));
  const figures = { documents: 0, bytes: 0 };
  for (const [row, value] of view.range(start, end)) {
    const document = asBuffer(value);
    const idKey = documentIdKey(document);
    assert.equal(row, start + idKey);
    expected.set(row, hex(value));
    figures.documents++;
    figures.bytes += document.length;
    for (const rules of compiledRulesOfBucket(bucket).withEntries) {
      const { keys, multikey } = rules.keysOf(document);
      for (const key of keys) {
        expected.set(
          indexEntryPrefix(rules.index.id) + key + idKey,
          hex(encodeIndexEntryValue(idKey)),
        );
      }
      for (const [at, { isMultikey }] of rules.index.fields.entries()) {
        assert.ok(isMultikey || !multikey?.[at], `${rules.index.name} lacks an array`);
      }
    }
  }
  for (const { name, state } of bucket.indexes) assert.notEqual(state, "building", name);
  assert.deepEqual(readBucketTotals(view, bucket.id), figures);
  const row = view.get(bucketTotalsKey(bucket.id));
  if (row !== undefined) expected.set(bucketTotalsKey(bucket.id), hex(row));
}

function hex(value: Uint8Array): string {
  return asBuffer(value).subarray(0, 100).toString("hex");
}

/** Formats the rows as strings, sorted by key. */
function named(rows: ReadonlyMap<Key, string>): readonly string[] {
  return Array.from(rows, ([key, value]) => `${keyToBytes(key).toString("hex")} ${value}`).sort();
}
