import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { BSON, Long } from "mongodb";
import { MongoDatabase } from "../../../test/support/mongo-database.ts";
import { importMongodb } from "./import-mongodb.ts";
import type { MongoGiven } from "./mongo-links.ts";
import { TransferTally } from "./transfer-tally.ts";

const database = await MongoDatabase.start();
const client = await database.connect();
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

async function run(source: string, given: MongoGiven): Promise<string> {
  const tally = new TransferTally("documents", { write: undefined, now: () => 0 });
  const own = { server: database.server.url("/"), mongo: database.address };
  await importMongodb(source, { ...own, ...given }, tally);
  return tally.summary();
}

/** What a collection is: its documents as bytes, its options and indexes. */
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
  const source = `mongodb://${database.address}/?directConnection=true`;
  const given = { db: "shop", namespace: "copy" };
  assert.equal(await run(source, { ...given, dryRun: true }), "2 documents written\n");
  assert.equal(await run(source, given), "2 documents written\n");
  assert.match(await run(source, given), /^0 documents written, 2 skipped/);
  assert.deepEqual(await contentOf("copy"), await contentOf("shop"));
  await assert.rejects(run(source, { namespace: "x" }), /With --namespace say which database/);
  await assert.rejects(run(source, { db: "none" }), /No collections in none/);
});

test("importMongodb() reads what mongodump wrote, and refuses files that are cut", async (t) => {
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
  assert.equal(await run(folder, {}), "dumped.v is a view\n4 documents written\n");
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
  const odd = [{ _id: 1, o: { $date: "x" } }, { _id: 2, o: { $numberInt: "5" } }];
  await db.command({ insert: "odd", documents: odd });
  const source = `mongodb://${database.address}/?directConnection=true`;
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
  // CronosDB cannot be their source: it has each _id once.
  const measurements = [1, 2, 3].map((v) => BSON.serialize({ v, _id: 1 }));
  writeFileSync(join(folder, "series/m.bson"), Buffer.concat(measurements));
  const options = { timeseries: { timeField: "t" }, expireAfterSeconds: 60 };
  writeFileSync(join(folder, "series/m.metadata.json"), JSON.stringify({ options }));
  assert.match(await run(folder, {}), /that share an _id get .*\n3 documents written\n$/);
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
  dump("oplog.bson", [{ op: "n", ns: "" }, { op: "i", ns: "live.o", o: { _id: 9 } }]);
  // As JSON, it has 36 MB.
  const large = { _id: 4, s: "\x01".repeat(6e6) };
  dump("live/o.bson", [{ _id: 1 }, { _id: 2, a: 1 }, { _id: [3] }, large]);
  const indexes = [{ key: { a: "geoHaystack" }, name: "old" }];
  writeFileSync(join(folder, "live/o.metadata.json"), JSON.stringify({ indexes }));
  await client.db("live").command({ insert: "o", documents: [{ _id: 1 }, { _id: 2, a: 2 }] });
  const predicted = await run(folder, { dryRun: true });
  assert.match(predicted, /^1 document written, 1 skipped \(already there\), 4 refused\n/);
  assert.match(predicted, /\[3\] of .*\n.* has its _id\nIndex old .*\n1 writes to live.o: /);
  assert.equal(await client.db("live").collection("o").countDocuments(), 2);
  assert.equal(await run(folder, {}), predicted);
  assert.equal(await client.db("live").collection("o").countDocuments(), 3);
});
