import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../base/assert.ts";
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
    range: (start, end, options) =>
      [...rows]
        .filter(([key]) => key >= start && (end === undefined || key < end))
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .slice(0, options?.limit),
  };
}

function storeNext(inbox: DefinitionInbox, stored: Map<string, Uint8Array>): void {
  const rows = inbox.next();
  assert.ok(rows.length <= OPERATION_DEFINITIONS_MAX);
  for (const [key, row] of rows) {
    if (row === undefined) stored.delete(key);
    else stored.set(key, row);
  }
  inbox.remove(rows);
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
      storeNext(inbox, stored);
      const distinct = new Set(Array.from(stored.values(), (row) => Buffer.from(row).join()));
      assert.deepEqual([stored.size, distinct.size], [COUNT, COUNT]);
    }
    assert.deepEqual(stored, wanted);
  });
}

for (const moment of ["without", "while receiving", "while comparing"] as const) {
  test(`dropNamespace() ${moment} a snapshot keeps only later rows and other namespaces`, () => {
    const stored = catalogOf(COUNT, (id) => `b${id}`);
    const [[firstKey, firstRow] = ["", Buffer.alloc(0)]] = stored;
    const [, earlierRow, otherRow] = [...catalogOf(COUNT + 3, String).values()].slice(COUNT);
    const otherKey = bucketDefinitionKey(1, "other");
    stored.set(otherKey, must(otherRow));
    const inbox = new DefinitionInbox(viewOf(stored));
    if (moment !== "without") {
      inbox.beginSnapshot();
      for (const row of stored) inbox.add(row);
    }
    if (moment === "while comparing") {
      inbox.endSnapshot();
      assert.equal(inbox.prepare(), false);
    }
    inbox.add([bucketDefinitionKey(0, "earlier"), earlierRow]);
    inbox.dropNamespace(0);
    // A bucket that was renamed before the drop returns with the definition that is still stored.
    inbox.add([firstKey, firstRow]);
    if (moment === "while receiving") inbox.endSnapshot();
    assert.deepEqual(inbox.next(), []);
    while (inbox.hasWork) storeNext(inbox, stored);
    assert.deepEqual([...stored.keys()], [firstKey, otherKey]);
  });
}
