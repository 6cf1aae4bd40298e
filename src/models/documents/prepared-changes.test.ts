import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeObject } from "../../../test/support/documents-fixture.ts";
import { decodeUnwatchedWrites, encodeUnwatchedWrites } from "./prepared-changes.ts";
import { UnwatchedWriteCollector } from "./recent-changes.ts";

test("prepared writes are decoded in order, or marked as exceeding the limit", () => {
  const place = { namespace: "shop", namespaceId: 7, bucket: "orders", uuid: Buffer.alloc(16, 7) };
  const first = encodeObject({ _id: 1 });
  const second = encodeObject({ _id: 1, n: 2 });
  const writes = new UnwatchedWriteCollector();
  writes.add({ kind: "insert", before: undefined, after: first });
  writes.add({ kind: "update", before: first, after: second });
  writes.add({ kind: "delete", before: second, after: undefined });
  assert.deepEqual(decodeUnwatchedWrites(encodeUnwatchedWrites(place, writes)), [place, writes]);
  while (writes.fits) writes.add({ kind: "insert", before: undefined, after: first });
  assert.equal(decodeUnwatchedWrites(encodeUnwatchedWrites(place, writes))[1].fits, false);
});
