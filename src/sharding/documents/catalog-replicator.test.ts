import assert from "node:assert/strict";
import { test } from "node:test";
import { DefaultSerializer } from "node:v8";
import { encodeObject } from "../../../test/support/documents-fixture.ts";
import { defineBuckets } from "../../../test/support/many-buckets.ts";
import { BucketShards, keyedDocuments } from "../../../test/support/sharded-buckets.ts";
import { removeCollatedIdIndexes } from "../../../test/support/stale-indexes.ts";
import { must } from "../../base/assert.ts";
import { hashedKeyPattern, shardOfDocument } from "../../models/documents/placement.ts";
import { bucketDefinitionKey, bucketDefinitionRange } from "../../models/documents/rows.ts";
import { WORKFLOW_TOPIC_PREFIX } from "../../models/events/messages/run-event-tag.ts";
import { CatalogFeed } from "../links/catalog-feed.ts";
import { CatalogCopy } from "../links/catalog-copy.ts";
import { MoveGate } from "../routing/move-gate.ts";
import { PART_DEFINITIONS_MAX } from "./catalog-replicator.ts";
import { DefinitionInbox, OPERATION_DEFINITIONS_MAX } from "./definition-inbox.ts";
import { WorkflowBucketList } from "./workflow-bucket-list.ts";

test("a definition applies on all shards when it is acknowledged", async (t) => {
  const db = await BucketShards.divided(t, 30);
  await db.run({ collMod: "b", validator: { k: { $lt: 0 } } });
  const refused = await db.ask(
    { insert: "b", documents: keyedDocuments(9, 30), ordered: false },
    1,
  );
  assert.equal(refused["n"], 0);
  await db.run({ renameCollection: "global.b", to: "other.c", $db: "admin" });
  assert.deepEqual(await db.find("c", { $db: "other" }, 2), keyedDocuments(30));
  const client = db.all.connect(1);
  await db.all.until(client.pipeline("NAMESPACE REMOVE other", "NAMESPACE PURGE other"));
  assert.deepEqual(db.stored(), [0, 0, 0]);
});

test("a shard that was down drops its part of a bucket that was dropped meanwhile", async (t) => {
  const db = await BucketShards.divided(t, 30);
  db.all.kill(2);
  await db.run({ drop: "b" });
  await db.all.restart(2);
  assert.deepEqual(db.stored(), [0, 0, 0]);
});

test("a divided bucket of 0.2.0 gets its index on collated ids on all shards", async (t) => {
  const db = await BucketShards.start(t);
  await db.run({ create: "b", collation: { locale: "en", strength: 2 } });
  await db.divide("b", "k");
  await db.all.until(db.all.engine(0).shardParts.shard.execute(removeCollatedIdIndexes));
  const named = (name: string) => keyedDocuments(10).map(({ k }) => ({ _id: `${name}${k}`, k }));
  await db.run({ insert: "b", documents: [...named("ann"), ...named("ANN")] });
  await db.all.restart(0);
  await db.all.time.advance(2_000);
  const refused = await db.ask({ insert: "b", documents: named("Ann"), ordered: false });
  assert.equal(refused["n"], 0);
  await db.move("b", 1);
  assert.deepEqual(db.stored(), [0, 20, 0]);
});

test("a TTL index deletes on all shards", async (t) => {
  const db = await BucketShards.divided(t, 30);
  const updates = [{ q: {}, u: { $currentDate: { at: true } }, multi: true }];
  await db.run({ update: "b", updates });
  const indexes = [{ key: { at: 1 }, name: "at", expireAfterSeconds: 2 }];
  await db.run({ createIndexes: "b", indexes });
  await db.all.time.advance(5_000);
  assert.deepEqual(db.stored(), [0, 0, 0]);
});

test("indexing the first array on shard 0 does not change the definition on other shards", async (t) => {
  const db = await BucketShards.divided(t, 0);
  await db.run({ createIndexes: "b", indexes: [{ key: { k: 1 }, name: "k" }] });
  const layout = { shards: [0, 1, 2], key: hashedKeyPattern(["_id"]) };
  const own = keyedDocuments(30).find((each) => shardOfDocument(layout, encodeObject(each)) === 0);
  const { shard } = db.all.engine(1).shardParts;
  const { written } = shard;
  await db.run({ insert: "b", documents: [{ ...own, k: [1, 2] }] });
  assert.equal(shard.written, written);
});

const MANY = 2 * PART_DEFINITIONS_MAX + 100;

function definitionsOn({ all }: BucketShards, shard: number): string[] {
  const { start, end } = bucketDefinitionRange();
  return Array.from(all.engine(shard).shardParts.shard.tip.range(start, end), ([key, row]) => {
    return key + Buffer.from(row).toString("hex");
  });
}

function rename(db: BucketShards, from: string, to: string) {
  return db.run({ renameCollection: `global.${from}`, to: `global.${to}`, $db: "admin" });
}

/** Restarts a shard, and advances the clock until `isReached` returns true. */
async function restartUntil({ all }: BucketShards, shard: number, isReached: () => boolean) {
  all.kill(shard);
  void all.open(shard);
  for (let ms = 0; all.processes[shard]?.shards === undefined || !isReached(); ms++) {
    assert.ok(ms < 10_000, "It hangs");
    await all.time.advance(1);
  }
}

for (const acceptsParts of [true, false]) {
  const sent = acceptsParts ? "in parts" : "in one message, as between releases";
  test(`a catalog that is sent ${sent} is stored in slices, and only if it differs`, async (t) => {
    const db = await BucketShards.start(t, { balancer: "off" });
    const { all } = db;
    const { links } = all.shards(0);
    links.shardSupports = (_, name) => acceptsParts || name !== "catalogParts";
    all.kill(2);
    await defineBuckets(all, { count: MANY, shard: 1 });
    const messages: number[] = [];
    const serializer = t.mock.method(DefaultSerializer.prototype, "writeValue");
    await restartUntil(db, 2, () => definitionsOn(db, 2).length === MANY);
    await all.time.advance(100);
    for (const call of serializer.mock.calls) {
      const [, frame] = call.arguments[0] as [number, [number, string, [{ rows: Set<string> }]][]];
      for (const [, name, args] of frame)
        if (name === "buckets.update") messages.push(args[0].rows.size);
    }
    assert.equal(Math.max(...messages), acceptsParts ? PART_DEFINITIONS_MAX : MANY);
    assert.deepEqual(definitionsOn(db, 2), definitionsOn(db, 0));
    assert.ok(all.engine(2).shardParts.shard.lastIndex > MANY / OPERATION_DEFINITIONS_MAX);
    const saves = t.mock.method(all.engine(2).documents.shardParts.parts.buckets.catalog, "save");
    links.drop(2);
    await all.time.advance(2_000);
    assert.equal(all.shards(2).documents.whenDefined(false), undefined);
    assert.equal(saves.mock.callCount(), 0);
  });
}

test("renamed buckets keep their documents if the shard crashes while it stores a catalog", async (t) => {
  const db = await BucketShards.start(t, { balancer: "off", delayMsMax: 2 });
  const { all } = db;
  for (const [at, name] of ["a", "c", "y", "gone"].entries()) {
    await db.run({ insert: name, documents: keyedDocuments(at + 1) });
    await db.move(name, 2);
  }
  all.kill(2);
  await defineBuckets(all, { count: MANY, shard: 1 });
  await rename(db, "a", "z");
  await rename(db, "y", "a");
  await rename(db, "c", "y");
  await db.run({ drop: "gone" });
  await all.restart(0);
  const { prototype } = DefinitionInbox;
  const { remove } = prototype;
  for (let crashes = 0; crashes < 3; crashes++) {
    // The power fails when one operation is durable, and the second one has just run.
    let operations = 0;
    const removal = t.mock.method(prototype, "remove", function (this: DefinitionInbox, rows: []) {
      remove.call(this, rows);
      if (rows.length > 0 && ++operations === 2) all.kill(2, "power loss");
    });
    void all.open(2).catch(() => {});
    for (let ms = 0; ms < 500; ms++) await all.time.advance(1);
    removal.mock.restore();
    assert.equal(all.processes[2], undefined);
  }
  await all.restart(2);
  await all.time.advance(1_000);
  assert.deepEqual(definitionsOn(db, 2), definitionsOn(db, 0));
  const found = [];
  for (const name of ["z", "y", "a", "c"]) found.push((await db.find(name, {}, 2)).length);
  assert.deepEqual(found, [1, 2, 3, 0]);
  assert.deepEqual(db.stored(), [0, 0, 6]);
});

test("changes between the parts of a catalog are kept, and reads wait for the last part", async (t) => {
  const db = await BucketShards.start(t, { balancer: "off", delayMsMax: 5 });
  const { all } = db;
  await db.run({ insert: "a", documents: keyedDocuments(3) });
  await db.move("a", 2);
  await defineBuckets(all, { count: 4 * PART_DEFINITIONS_MAX, shard: 1 });
  await all.time.advance(1_000);
  all.shards(0).links.drop(2);
  while (!all.shards(0).links.others.includes(2)) await all.time.advance(1);
  const last = `b${4 * PART_DEFINITIONS_MAX - 1}`;
  const changes = [{ drop: "b0" }, { drop: last }, { collMod: "b1", validator: { k: 1 } }];
  const replies = changes.map((change) => db.send(change));
  await rename(db, "a", "z");
  const defined = all.shards(2).documents.whenDefined(false);
  assert.notEqual(defined, undefined, "The snapshot is still arriving");
  assert.deepEqual(await db.find("z", {}, 2), keyedDocuments(3));
  await all.until(Promise.all(replies));
  await all.time.advance(1_000);
  assert.deepEqual(definitionsOn(db, 2), definitionsOn(db, 0));
  assert.equal(definitionsOn(db, 2).length, 4 * PART_DEFINITIONS_MAX - 1);
});

test("a shard that loses a rename keeps the documents, also if the bucket changes again", async (t) => {
  const db = await BucketShards.start(t, { balancer: "off" });
  await db.run({ insert: "a", documents: keyedDocuments(5) });
  await db.move("a", 2);
  await db.all.time.advance(2000);
  must(db.all.storages[2]).disk.failNext("write", "EIO");
  await db.run({ renameCollection: "global.a", to: "global.z", $db: "admin" });
  await db.all.time.advance(300);
  await db.run({ collMod: "z", validator: { k: { $gte: 0 } } });
  for (let step = 0; step < 50; step++) await db.all.time.advance(100);
  assert.deepEqual(await db.find("z"), keyedDocuments(5));
  assert.deepEqual(db.stored(), [0, 0, 5]);
});

test("a shard serves documents after lost writes, although no bucket has been moved", async (t) => {
  const db = await BucketShards.start(t, { balancer: "off" });
  await db.run({ insert: "a", documents: keyedDocuments(5) });
  must(db.all.storages[2]).disk.failNext("write", "EIO");
  const lost = db.all.engine(2).shardParts.shard.execute((tx) => tx.delete("\xff"));
  await assert.rejects(db.all.until(lost), { code: "IO" });
  for (let step = 0; step < 30; step++) await db.all.time.advance(100);
  assert.deepEqual(await db.find("a", {}, 2), keyedDocuments(5));
});

test("a first watch visits no other buckets, and waits only for the lease of its shard", async (t) => {
  const { all } = await BucketShards.start(t, { balancer: "off" });
  await defineBuckets(all, { count: 300, shard: 1 });
  const { documents, shardParts } = all.engine(0);
  const watch = (bucket: string) =>
    all.until(Promise.resolve(documents.openFeed(shardParts.openSession().context, { bucket })));
  const lookups = t.mock.method(shardParts.namespaces, "pathOf");
  const changes = t.mock.method(CatalogFeed.prototype, "confirmed");
  const awaited = () =>
    changes.mock.calls.flatMap((call) => [...(call.arguments[1].holders ?? [])]);
  await watch("absent");
  assert.deepEqual(awaited(), []);
  await watch("b99");
  assert.deepEqual(new Set(awaited()), new Set([1]));
  assert.ok(lookups.mock.callCount() < 30, `${lookups.mock.callCount()} lookups`);
  const { isSharded } = documents.shardParts.parts.changes;
  const scopes = ["", "global", "global\0b99", "global\0absent", "other"];
  assert.deepEqual(scopes.map(isSharded), [true, true, true, false, false]);
  assert.ok(lookups.mock.callCount() < 30, `${lookups.mock.callCount()} lookups`);
});

for (const isSupported of [true, false]) {
  const sent = isSupported ? "as one namespace" : "one by one to an earlier release";
  test(`dropDatabase visits no definition in its commit, and sends them ${sent}`, async (t) => {
    const db = await BucketShards.start(t, { balancer: "off" });
    const { all } = db;
    for (const name of ["a", "divided", "kept"])
      await db.run({ insert: name, documents: keyedDocuments(9) });
    await db.move("a", 2);
    await db.move("kept", 2);
    await db.divide("divided");
    await db.run({ renameCollection: "global.kept", to: "other.kept", $db: "admin" });
    await defineBuckets(all, { count: 2_100, shard: 1 });
    await all.time.advance(1_000);
    const { links, documents } = all.shards(0);
    links.shardSupports = (shard, name) => isSupported || shard !== 2 || name !== "namespaceDrops";
    const visits = t.mock.method(documents.layouts, "update");
    const messages = t.mock.method(CatalogCopy.prototype, "publish");
    await db.run({ dropDatabase: 1 });
    assert.equal(visits.mock.callCount(), 0);
    const [message, audience] = must(messages.mock.calls[0]).arguments;
    assert.equal((message[1] as { rows: Set<string> }).rows.size, isSupported ? 0 : 2_102);
    assert.deepEqual(new Set(audience?.holders), new Set([1, 2]));
    for (const process of [1, 2]) assert.deepEqual(await db.find("a", {}, process), []);
    await db.run({ insert: "b7", documents: keyedDocuments(2) });
    await db.move("b7", 1);
    await all.restart(2);
    await all.time.advance(1_000);
    assert.equal(definitionsOn(db, 0).length, 2);
    for (const shard of [1, 2]) assert.deepEqual(definitionsOn(db, shard), definitionsOn(db, 0));
    assert.deepEqual(db.stored(), [0, 2, 9]);
    assert.deepEqual(
      Array.from(documents.layouts.all(), ({ name }) => name),
      ["kept", "b7"],
    );
  });
}

test("a dropDatabase that the meta shard loses leaves all definitions", async (t) => {
  const db = await BucketShards.start(t, { balancer: "off" });
  const { all } = db;
  await db.run({ insert: "a", documents: keyedDocuments(5) });
  await db.move("a", 2);
  await defineBuckets(all, { count: 300, shard: 1 });
  await all.time.advance(2_000);
  must(all.storages[0]).disk.failNext("write", "EIO");
  assert.notEqual((await db.ask({ dropDatabase: 1 }))["errmsg"], undefined);
  for (let step = 0; step < 50; step++) await all.time.advance(100);
  await all.restart(1);
  assert.deepEqual(await db.find("a", {}, 1), keyedDocuments(5));
  assert.equal([...all.shards(0).documents.layouts.all()].length, 301);
  for (const shard of [0, 1, 2]) assert.equal(definitionsOn(db, shard).length, 301);
});

test("dropDatabase releases the calls that a move holds, and unlists workflow buckets", async (t) => {
  const db = await BucketShards.start(t, { balancer: "off" });
  const { all } = db;
  await defineBuckets(all, { count: 300, shard: 1 });
  const workflow = `${WORKFLOW_TOPIC_PREFIX}old`;
  const sends = t.mock.method(WorkflowBucketList.prototype, "send").mock;
  const holds = t.mock.method(MoveGate.prototype, "hold").mock;
  const { shard, buckets } = all.engine(0).documents.shardParts.parts;
  const held = shard.execute((tx) => {
    const { catalog } = buckets;
    catalog.create(tx, { namespaceId: 0, name: workflow, uuid: Buffer.alloc(16) });
    const move = { shards: [2], id: catalog.allocateId(tx), indexIds: [], phase: "held" } as const;
    catalog.save(tx, { ...must(catalog.find(tx, 0, "b0")), placement: { shards: [1], move } });
  });
  await all.until(held);
  const gates = holds.calls.map((call) => call.this as MoveGate);
  const areHeld = () => gates.map((gate) => !!gate.held("bucket", bucketDefinitionKey(0, "b0")));
  assert.deepEqual(areHeld(), [true, true, true]);
  await db.run({ dropDatabase: 1 });
  assert.deepEqual(areHeld(), [false, false, false]);
  const unlisted = new Map([[bucketDefinitionKey(0, workflow), false]]);
  assert.deepEqual(sends.calls.at(-1)?.arguments, [unlisted]);
});
