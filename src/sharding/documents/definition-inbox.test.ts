import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeBucket } from "../../models/documents/bucket.ts";
import { defaultBucketSettings } from "../../models/documents/catalog.ts";
import { bucketDefinitionKey } from "../../models/documents/rows.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { DefinitionInbox, OPERATION_DEFINITIONS_MAX } from "./definition-inbox.ts";

/** Returns `count` definitions with the ids from 0 on, which `nameOf` names. */
function catalogOf(count: number, nameOf: (id: number) => string): Map<string, Uint8Array> {
  const shared = { settings: defaultBucketSettings, isRemoved: false, hasLongIds: false };
  const rows = Array.from({ length: count }, (_, id) => {
    const bucket = { id, namespaceId: 0, name: nameOf(id), uuid: Buffer.alloc(16), indexes: [] };
    return [bucketDefinitionKey(0, bucket.name), encodeBucket({ ...shared, ...bucket })] as const;
  });
  return new Map(rows);
}

function viewOf(rows: ReadonlyMap<string, Uint8Array>): ReadView {
  return {
    get: (key) => rows.get(key),
    range: (start, _end, options) =>
      [...rows]
        .filter(([key]) => key >= start)
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .slice(0, options?.limit),
  };
}

const COUNT = 2_500;

for (const [change, nameOf] of [
  ["renamed", (id: number) => `c${id}`],
  ["swapped", (id: number) => `b${COUNT - 1 - id}`],
] as const) {
  test(`DefinitionInbox keeps one definition for each of many ${change} buckets`, () => {
    const stored = catalogOf(COUNT, (id) => `b${id}`);
    const wanted = catalogOf(COUNT, nameOf);
    const inbox = new DefinitionInbox(viewOf(stored));
    inbox.beginSnapshot();
    for (const row of wanted) inbox.add(row);
    assert.deepEqual(inbox.next(), []);
    inbox.endSnapshot();
    while (inbox.hasWork) {
      const rows = inbox.next();
      assert.ok(rows.length <= OPERATION_DEFINITIONS_MAX);
      for (const [key, row] of rows) {
        if (row === undefined) stored.delete(key);
        else stored.set(key, row);
      }
      inbox.remove(rows);
      const distinct = new Set(Array.from(stored.values(), (row) => Buffer.from(row).join()));
      assert.deepEqual([stored.size, distinct.size], [COUNT, COUNT]);
    }
    assert.deepEqual(stored, wanted);
  });
}
