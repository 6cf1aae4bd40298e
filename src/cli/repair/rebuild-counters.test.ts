import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestShard } from "../../../test/support/test-shard.ts";
import type { Key } from "../../base/key.ts";
import {
  partitionBlocksPrefix,
  catalogCountersKey,
  groupRowKey,
  encodeJsonRowValue,
  decodeJsonRowValue,
  topicRowKey,
} from "../../models/events/topics/rows.ts";
import { Keyspace } from "../../models/keys/rows.ts";
import {
  childNamespaceKey,
  encodeNamespace,
  nextNamespaceIdKey,
  ROOT_PARENT_ID,
} from "../../models/namespaces/rows.ts";
import {
  catalogIdCountersKey as seriesKey,
  databaseKey,
} from "../../models/series/catalog/catalog-rows.ts";
import { rebuildCounterRow } from "./rebuild-counters.ts";

test("rebuildCounterRow() returns ids above those of all existing and deleted objects", async () => {
  const { shard } = await openTestShard();
  const rows: readonly (readonly [Key, Uint8Array])[] = [
    [topicRowKey("t"), encodeJsonRowValue({ id: 3 })],
    // This row's topic was deleted.
    [`${partitionBlocksPrefix(8, 0)}\0\0\0\0\0\0`, Buffer.of(0)],
    [groupRowKey(3, "g"), encodeJsonRowValue({ id: 12 })],
    [childNamespaceKey(ROOT_PARENT_ID, "shop"), encodeNamespace({ id: 2, isRemoved: false })],
    // This row's namespace was deleted.
    [new Keyspace(5).header("k"), Buffer.of(0)],
    [databaseKey("s"), encodeJsonRowValue({ id: 4, policies: [{ id: 6 }] })],
  ];
  await shard.execute((tx) => {
    for (const [key, value] of rows) tx.put(key, value);
  });
  const rebuilt = (row: Key) => rebuildCounterRow(shard.tip, row) ?? Buffer.alloc(0);
  assert.deepEqual(decodeJsonRowValue(rebuilt(catalogCountersKey)), {
    nextTopicId: 1000008,
    nextGroupId: 1000012,
  });
  assert.equal(Buffer.from(rebuilt(nextNamespaceIdKey)).readUInt32LE(), 1000005);
  assert.deepEqual(decodeJsonRowValue(rebuilt(seriesKey)), {
    database: 1000004,
    policy: 1000006,
    measurement: 1000000,
  });
  assert.equal(rebuildCounterRow(shard.tip, topicRowKey("t")), undefined);
});
