import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { gzipSync } from "node:zlib";
import { BSON, Long } from "mongodb";
import { MongoDatabase } from "../../../test/support/mongo-database.ts";
import { runAndSummarize } from "../../../test/support/transfer-runs.ts";
import { must } from "../../base/assert.ts";
import { printExtendedValue } from "../../bson/extended-json.ts";
import { exportMongodb } from "./export-mongodb.ts";
import { importMongodb } from "./import-mongodb.ts";
import { listCollections, listIndexes } from "./mongo-definitions.ts";
import type { MongoTransferFlags } from "./mongo-connections.ts";
import { TransferProgressTracker } from "./transfer-progress-tracker.ts";

const database = await MongoDatabase.start();
const client = await database.connect();
const source = `mongodb://${database.address}/?directConnection=true`;
const documents = [
  {
    _id: 1,
    n: Long.fromNumber(5),
    m: new Map([
      ["10", 1],
      ["2", 2],
    ]),
  },
  { _id: 2, n: 7, at: new Date(0) },
];

async function run(from: string, given: MongoTransferFlags): Promise<string> {
  const tally = new TransferProgressTracker("documents", { write: undefined, now: () => 0 });
  const own = { server: database.server.url("/"), mongo: database.address };
  await importMongodb(from, { ...own, ...given }, tally);
  return tally.summary();
}

/** Returns a collection's documents as bytes, with its options and indexes. */
async function contentOf(name: string): Promise<unknown> {
  const db = client.db(name);
  const [about] = await db.listCollections({ name: "o" }).toArray();
  const found = await db.collection("o").find({}, { raw: true }).toArray();
  const indexes = await db.collection("o").listIndexes().toArray();
  return { options: Reflect.get(about ?? {}, "options"), found, indexes };
}

test("importMongodb() copies collections of a server with options and indexes", async () => {
  const db = client.db("shop");
  await db.createCollection("o", { validator: { n: { $type: "number" } } });
  await db.collection("o").createIndex({ n: 1 }, { unique: true, name: "u" });
  await db.collection<{ _id: number }>("o").insertMany(documents);
  const given = { db: "shop", namespace: "copy" };
  assert.equal(await run(source, { ...given, dryRun: true }), "2 documents written\n");
  assert.equal(await run(source, given), "2 documents written\n");
  assert.match(await run(source, given), /^0 documents written, 2 skipped/);
  assert.deepEqual(await contentOf("copy"), await contentOf("shop"));
  await assert.rejects(run(source, { namespace: "x" }), /With --namespace say which database/);
  await assert.rejects(run(source, { db: "none" }), /No collections in none/);
});

test("importMongodb() reads mongodump output, and rejects truncated files", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-dump-"));
  t.after(() => rmSync(folder, { recursive: true }));
  mkdirSync(join(folder, "dumped"));
  const indexes = [
    { v: 2, key: { _id: 1 }, name: "_id_" },
    { v: 2, key: { n: 1 }, name: "u", unique: true },
  ];
  const about = { options: { validator: { n: { $type: "number" } } }, indexes, type: "collection" };
  const bytes = Buffer.concat(documents.map((document) => BSON.serialize(document)));
  const file = join(folder, "dumped/o");
  writeFileSync(`${file}.bson.gz`, gzipSync(bytes));
  writeFileSync(
    `${file}.metadata.json.gz`,
    gzipSync(BSON.EJSON.stringify(about, { relaxed: false })),
  );
  writeFileSync(join(folder, "dumped/a%2Fb.bson"), bytes);
  writeFileSync(
    join(folder, "dumped/v.metadata.json"),
    '{"type":"view","options":{"viewOn":"o","pipeline":[]}}',
  );
  const notes = "dumped.a/b has no metadata file, and so no options or indexes\ndumped.v is a view";
  assert.equal(await run(folder, {}), `${notes}\n4 documents written\n`);
  assert.equal(await client.db("dumped").collection("v").countDocuments(), 2);
  assert.deepEqual(await contentOf("dumped"), await contentOf("shop"));
  assert.equal(await client.db("dumped").collection("a/b").countDocuments(), 2);
  writeFileSync(join(folder, "dumped/a%2Fb.bson"), bytes.subarray(0, -3));
  await assert.rejects(run(folder, {}), /a%2Fb.bson is damaged or cut/);
  await assert.rejects(run(join(folder, "none"), {}), /No dump in .*none: expected a folder/);
});

test("importMongodb() keeps old documents, names with $ and an index's own collation", async () => {
  const db = client.db("old");
  await db.createCollection("o", { collation: { locale: "de", strength: 2 } });
  await db.collection("o").createIndex({ q: 1 }, { collation: { locale: "simple" } });
  await db.command({ insert: "o", documents: [{ _id: 1 }, { _id: 2, a: 1 }] });
  await db.command({ collMod: "o", validator: { a: { $exists: true } } });
  const odd = [
    { _id: 1, o: { $date: "x" } },
    { _id: 2, o: { $numberInt: "5" } },
  ];
  await db.command({ insert: "odd", documents: odd });
  const given = { db: "old", namespace: "new" };
  assert.equal(await run(source, given), "4 documents written\n");
  assert.match(await run(source, given), /^0 documents written, 4 skipped \(already there\)\n$/);
  assert.deepEqual(await contentOf("new"), await contentOf("old"));
  assert.deepEqual(await client.db("new").collection("odd").find().toArray(), odd);
  await client.db("strict").createCollection("odd", { validator: { a: { $exists: true } } });
  const refused = await run(source, { ...given, namespace: "strict" });
  assert.match(refused, /\nDocument 2 of strict.odd: /);
});

test("importMongodb() keeps measurements that share an _id, and lets them expire", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-dump-"));
  t.after(() => rmSync(folder, { recursive: true }));
  mkdirSync(join(folder, "series"));
  // CronosDB cannot be the source in this test, because it does not allow duplicate _id values.
  const measurements = [1, 2, 3].map((v) => BSON.serialize({ v, _id: 1 }));
  writeFileSync(join(folder, "series/m.bson"), Buffer.concat(measurements));
  const options = { timeseries: { timeField: "t" }, expireAfterSeconds: 60 };
  writeFileSync(join(folder, "series/m.metadata.json"), JSON.stringify({ options }));
  assert.match(await run(folder, {}), /2 measurements with a repeated .*\n3 documents written\n$/);
  assert.match(await run(folder, {}), /\n0 documents written, 3 skipped \(already there\)\n$/);
  const copy = client.db("series").collection("m");
  assert.deepEqual((await copy.distinct("v")).toSorted(), [1, 2, 3]);
  const [, expiry] = await copy.indexes();
  assert.deepEqual([expiry?.key, expiry?.expireAfterSeconds], [{ t: 1 }, 60]);
});

test("importMongodb() counts the writes of an oplog, and predicts refusals", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-dump-"));
  t.after(() => rmSync(folder, { recursive: true }));
  mkdirSync(join(folder, "live"));
  const dump = (file: string, all: readonly object[]): void => {
    writeFileSync(join(folder, file), Buffer.concat(all.map((each) => BSON.serialize(each))));
  };
  dump("oplog.bson", [
    { op: "n", ns: "" },
    { op: "i", ns: "live.o", o: { _id: 9 } },
  ]);
  // This document takes 36 MB as JSON.
  const large = { _id: 4, s: "\x01".repeat(6e6) };
  dump("live/o.bson", [{ _id: 1 }, { _id: 2, a: 1 }, { _id: [3] }, large]);
  const indexes = [{ key: { a: "geoHaystack" }, name: "old" }];
  writeFileSync(join(folder, "live/o.metadata.json"), JSON.stringify({ indexes }));
  await client.db("live").command({ insert: "o", documents: [{ _id: 1 }, { _id: 2, a: 2 }] });
  const predicted = await run(folder, { dryRun: true });
  assert.match(predicted, /^1 document written, 1 skipped \(already there\), 4 refused\n/);
  assert.match(predicted, /\[3\] of .*\n.* has its _id\nIndex old .*\n1 write to live.o: /);
  assert.equal(await client.db("live").collection("o").countDocuments(), 2);
  assert.equal(await run(folder, {}), predicted);
  assert.equal(await client.db("live").collection("o").countDocuments(), 3);
});

/** Creates a dump whose files each contain either documents or metadata. */
function dumpOf(t: TestContext, files: Readonly<Record<string, object>>): string {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-dump-"));
  t.after(() => rmSync(folder, { recursive: true }));
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    const all = Array.isArray(content) ? content.map((each) => BSON.serialize(each)) : undefined;
    writeFileSync(join(folder, path), all ? Buffer.concat(all) : JSON.stringify(content));
  }
  return folder;
}

/** Runs the import and returns its summary, which a dry run must predict. */
async function predictedRun(from: string, given: MongoTransferFlags = {}): Promise<string> {
  const predicted = await run(from, { ...given, dryRun: true });
  assert.equal(await run(from, given), predicted);
  return predicted;
}

test("importMongodb() keeps the bytes of definitions, also through a dump", async (t) => {
  const db = client.db("exact");
  const key = new Map([
    ["b", 1],
    ["2024", -1],
  ]);
  const zip = new BSON.BSONRegExp("^ 1 $", "x");
  await db.createCollection("o", { validator: { zip, s: { $regex: "a", $options: "i" } } });
  await db.collection("o").createIndex(key, { partialFilterExpression: { n: Long.ONE } });
  const pipeline = [{ $sort: key }, { $set: { l: Long.ONE, d: new BSON.Double(1), zip } }];
  await db.createCollection("v", { viewOn: "o", pipeline });
  const definitionsOf = async (name: string): Promise<string> => {
    const all = await listCollections(client.db(name));
    const indexes = await listIndexes(client.db(name), must(all[0]));
    return printExtendedValue([all.map(({ options }) => options), indexes], { isCanonical: true });
  };
  const folder = dumpOf(t, {});
  const own = { server: database.server.url("/"), mongo: database.address, namespace: "exact" };
  await runAndSummarize((tally) => exportMongodb(folder, own, tally));
  for (const [namespace, from] of Object.entries({ live2: source, dump2: folder })) {
    await run(from, { db: "exact", namespace });
    assert.equal(await definitionsOf(namespace), await definitionsOf("exact"));
    assert.doesNotMatch(await run(from, { db: "exact", namespace }), /refused/);
  }
});

test("importMongodb() stores identical documents and those without an _id once", async (t) => {
  const same = { _id: 1, v: 1 };
  const bare = { v: 2 };
  const folder = dumpOf(t, {
    "twins/m.bson": [same, bare, same, bare, { _id: [1] }, same],
    "twins/m.metadata.json": { options: { timeseries: { timeField: "t" } } },
    "twins/o.bson": [bare, bare],
  });
  const counts = /2 measurements without.*\n.*3 measurements with[^]*2 documents without.*\n8 doc/;
  assert.match(await predictedRun(folder), counts);
  assert.match(await predictedRun(folder), /\n0 documents written, 8 skipped/);
  assert.equal(await client.db("twins").collection("m").countDocuments(), 6);
});

test("importMongodb() reports and predicts conflicts with existing collections", async (t) => {
  const db = client.db("there");
  await db.createCollection("cap", { capped: true, size: 4096, max: 1 });
  await db.createCollection("o", { validator: { u: { $gt: 0 } } });
  await db.createCollection("v", { viewOn: "o", pipeline: [] });
  await db.collection("o").createIndexes([{ key: { a: 1 } }, { key: { u: 1 }, unique: true }]);
  await db.command({ insert: "o", documents: [{ _id: 0, u: 1, b: 1 }] });
  const indexes = ["a", "b"].map((own) => ({ key: { [own]: 1 }, name: `${own}_1`, unique: true }));
  const folder = dumpOf(t, {
    "there/cap.bson": [{ _id: 1 }, { _id: 2 }],
    "there/cap.metadata.json": {},
    "there/o.bson": [
      { _id: 1, u: 0 },
      { _id: 2, u: 1 },
      { _id: 3, u: 2, b: 1 },
    ],
    "there/o.metadata.json": { options: { collation: { locale: "de" } }, indexes },
    "there/v.metadata.json": { options: { viewOn: "o", pipeline: [{ $limit: 1 }] } },
  });
  const expected = [
    "1 document written, 9 refused",
    "Collection there.cap: .*capped, size, max.* gets no documents",
    "Collection there.o: .*\\(collation\\)",
    "Document 1 .* validation",
    "Document 2 .*E11000",
    "Index a_1 .* existing index",
    "Index b_1 .*E11000",
    "View there.v: .*\\(pipeline\\)",
  ];
  for (const dryRun of [true, false]) {
    assert.match(await run(folder, { dryRun }), new RegExp(expected.join(".*\n")));
  }
});

test("importMongodb() copies or reports everything except MongoDB's internal collections", async (t) => {
  const copied = ["admin/mine", "config/mine", "local/mine", "app/system.js"];
  const own = ["admin/system.version", "config/chunks", "local/startup_log", "app/system.views"];
  const files = [...copied, ...own, "admin/system.users"].flatMap((path): [string, object][] => {
    return [
      [`${path}.bson`, [{ _id: 1 }]],
      [`${path}.metadata.json`, {}],
    ];
  });
  const folder = dumpOf(t, { ...Object.fromEntries(files), "app/lost.metadata.json": {} });
  const summary = /^4 documents written, 2 refused\n1 user in admin.*\n.*app.lost: .*lost.bson\n$/;
  assert.match(await predictedRun(folder), summary);
});

test("importMongodb() counts documents that a capped collection removes", async (t) => {
  const options = { capped: true, size: 4096, max: 1, validator: { _id: { $gt: 0 } } };
  const files = { "over/o.bson": [{ _id: 1 }, { _id: 2 }], "over/o.metadata.json": { options } };
  assert.match(await run(dumpOf(t, files), {}), /1 document written, 1 refused\n1 document of/);
});
