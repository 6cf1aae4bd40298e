import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestShard } from "../../../test/support/test-shard.ts";
import { BucketCatalog } from "../../models/documents/catalog.ts";
import {
  bucketDefinitionKey,
  nextChangeNumberKey,
  documentRowPrefix,
  indexEntryPrefix,
} from "../../models/documents/rows.ts";
import { Keyspace } from "../../models/keys/rows.ts";
import {
  childNamespaceKey,
  encodeNamespace,
  ROOT_PARENT_ID,
} from "../../models/namespaces/rows.ts";
import { ZMapKeyspace } from "../../models/zmap/rows.ts";
import { kindOfRow, QuotaOwnerCache } from "./row-owners.ts";

test("QuotaOwnerCache finds the namespace of each kind of row, also of one that is new", async () => {
  const { shard } = await openTestShard();
  const bucket = await shard.execute((tx) => {
    return new BucketCatalog().create(tx, { namespaceId: 5, name: "b", uuid: Buffer.alloc(16) });
  });
  const namespaces = { pathOf: (id: number) => (id === 5 ? "team" : undefined) };
  const owners = new QuotaOwnerCache({ shard, namespaces }, (path) => [path]);
  const ownerOf = (key: string): string | undefined => {
    const kind = kindOfRow(key);
    return kind && owners.ofRow(key, kind).join();
  };
  const keys = new Keyspace(5);
  const document = documentRowPrefix(bucket.id);
  const own = [keys.header("k"), keys.hashFields("k"), new ZMapKeyspace(5).row(""), document];
  assert.deepEqual(own.map(ownerOf), ["team", "team", "team", "team"]);
  const others = [
    keys.expiry("k", 1),
    nextChangeNumberKey,
    indexEntryPrefix(99),
    new ZMapKeyspace(6).row("k"),
  ];
  assert.deepEqual(others.map(ownerOf), [undefined, undefined, "", ""]);
  owners.noteNamespace(childNamespaceKey(5, "new"), encodeNamespace({ id: 6, isRemoved: false }));
  owners.noteNamespace(
    childNamespaceKey(ROOT_PARENT_ID, "top"),
    encodeNamespace({ id: 7, isRemoved: false }),
  );
  assert.deepEqual(
    [6, 7].flatMap((id) => owners.ofNamespace(id)),
    ["team.new", "top"],
  );
  await shard.close();
});

test("a new QuotaOwnerCache finds the namespace of a renamed bucket without a scan", async (t) => {
  const { shard } = await openTestShard();
  const catalog = new BucketCatalog();
  const bucket = await shard.execute((tx) => {
    return catalog.create(tx, { namespaceId: 5, name: "b", uuid: Buffer.alloc(16) });
  });
  const ownersOfDocument = () => {
    const owners = new QuotaOwnerCache({ shard, namespaces: { pathOf: String } }, (path) => [path]);
    return owners.ofRow(documentRowPrefix(bucket.id), "document");
  };
  assert.deepEqual(ownersOfDocument(), ["5"]);
  await shard.execute((tx) => {
    catalog.save(tx, { ...bucket, namespaceId: 6 });
    tx.delete(bucketDefinitionKey(5, "b"));
  });
  const scans = t.mock.method(shard.tip, "range");
  assert.deepEqual(ownersOfDocument(), ["6"]);
  assert.equal(scans.mock.callCount(), 0);
  await shard.close();
});
