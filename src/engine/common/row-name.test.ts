import assert from "node:assert/strict";
import { test } from "node:test";
import { keyFromBytes } from "../../base/key.ts";
import {
  bucketDefinitionKey,
  documentRowPrefix,
  indexEntryPrefix,
  watchedScopesKey,
} from "../../models/documents/rows.ts";
import {
  partitionBlocksPrefix,
  catalogCountersKey,
  groupRowKey,
  leasesPrefix,
  topicRowKey,
} from "../../models/events/topics/rows.ts";
import { Keyspace } from "../../models/keys/rows.ts";
import { childNamespaceKey, nextNamespaceIdKey } from "../../models/namespaces/rows.ts";
import {
  windowBlocksPrefix,
  pointChunkRowKey,
  windowStatsKey,
} from "../../models/series/catalog/rows.ts";
import { ZMapKeyspace } from "../../models/zmap/rows.ts";
import { describeRow } from "./row-name.ts";

const keys = new Keyspace(0);
const shop = new Keyspace(7);
const utf8 = (text: string) => keyFromBytes(Buffer.from(text));

const cases: readonly (readonly [row: string, name: string])[] = [
  [keys.header("balance:7"), "key balance:7"],
  [shop.header("a b"), "key a b in namespace shop"],
  [new Keyspace(8).header("a"), "key a in namespace number 8"],
  [keys.header(utf8("café ✓")), "key café ✓"],
  [keys.header("a\r\n\0"), "key a\\x0d\\x0a\\x00"],
  [keys.header("\xff"), "key ?"],
  [keys.header("x".repeat(5_000)), `key ${"x".repeat(200)}…`],
  [`${shop.hashFields("order\0:1")}state`, "field state of key order\\x00:1 in namespace shop"],
  [keys.hashFields("order"), "fields of key order"],
  [shop.countKey, "the number of keys in namespace shop"],
  [shop.expiry("a", 5), "expiry of key a in namespace shop"],
  [new ZMapKeyspace(7).row("b"), "key b of the ordered map in namespace shop"],
  [bucketDefinitionKey(0, "people"), "bucket people"],
  [bucketDefinitionKey(7, "café"), "bucket café in namespace shop"],
  [`${documentRowPrefix(1)}a`, "a document"],
  [`${indexEntryPrefix(1)}a`, "a value in an index of documents"],
  [watchedScopesKey, "shared data of all buckets"],
  [childNamespaceKey(3, "orders"), "namespace orders"],
  [nextNamespaceIdKey, "namespaces"],
  [topicRowKey("mail"), "topic mail"],
  [topicRowKey({ namespaceId: 7, name: "mail" }), "topic mail in namespace shop"],
  [catalogCountersKey, "shared data of all topics"],
  [`${partitionBlocksPrefix(3, 0)}\0\0\0\0\0\0`, "events of topic mail"],
  [groupRowKey(4, "g"), "a group of topic number 4"],
  [leasesPrefix(3, 1), "state of deliveries of topic mail"],
  [windowStatsKey({ policyId: 1, startHour: 24 }), "time series"],
  [windowBlocksPrefix({ policyId: 1, startHour: 24 }), "points from 1970-01-02T00:00:00.000Z on"],
  [pointChunkRowKey({ head: 1, record: 2, place: 3 }), "recently written points"],
  ["Aann", "user ann"],
  ["T\x00token", "outcome of a transaction"],
  ["?\x01", "row ?\\x01"],
];

for (const [row, name] of cases) {
  test(`describeRow() says ${name.slice(0, 80)}`, () => {
    const topicName = (id: number) => (id === 3 ? "mail" : undefined);
    assert.equal(
      describeRow(row, (id) => (id === 7 ? "shop" : undefined), topicName),
      name,
    );
  });
}
