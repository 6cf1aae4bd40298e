import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { BSON, MongoClient } from "mongodb";
import { runAndSummarize } from "../../../test/support/transfer-runs.ts";
import { startInProcessServer } from "../../../test/support/in-process-server.ts";
import { exportMongodb } from "./export-mongodb.ts";
import { importMongodb } from "./import-mongodb.ts";
import type { MongoTransferFlags } from "./mongo-connections.ts";

const numbered = new Map<string, unknown>([
  ["10", 1],
  [
    "2",
    [
      new Map([
        ["b", 1],
        ["1", 2],
      ]),
    ],
  ],
]);
const documents = [
  { _id: 1, n: BSON.Long.fromNumber(5), d: new BSON.Double(2), numbered },
  { _id: "b", n: 7, at: new Date(0), r: new BSON.BSONRegExp("a", "x"), u: new BSON.UUID() },
  { _id: 3, n: BSON.Decimal128.fromString("1.10"), to: { $ref: "c", $id: 1, more: { a: 1 } } },
];
const name = "a/b c+d";

test("exportMongodb() writes to a folder and to a server, and both import unchanged", async (t) => {
  const { http: server, mongo } = await startInProcessServer(t, { "mongo-addr": "127.0.0.1:0" });
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-dump-"));
  const url = `mongodb://${mongo}/?directConnection=true`;
  const client = new MongoClient(url);
  t.after(() => rmSync(folder, { recursive: true }));
  const shop = client.db("shop");
  await shop.createCollection(name, { validator: { n: { $type: "number" } } });
  await shop.collection(name).createIndex({ n: -1, at: 1 }, { unique: true });
  await shop.command({ insert: name, documents });
  await shop.createCollection("v", { viewOn: name, pipeline: [{ $match: { n: 7 } }] });
  const contentOf = async (database: string): Promise<unknown> => {
    const db = client.db(database);
    const all = await db.listCollections({}, { nameOnly: false }).toArray();
    const found = await db.collection(name).find({}, { raw: true }).toArray();
    const indexes = await db.collection(name).listIndexes().toArray();
    return { options: all.map(({ options }) => options), found, indexes };
  };
  const run = (target: string, given: MongoTransferFlags) => {
    return runAndSummarize((tally) => exportMongodb(target, { server, mongo, ...given }, tally));
  };

  const dumped = await run(folder, { namespace: "shop", db: "back" });
  assert.equal(dumped, "back.v is a view\n3 items written\n");
  const files = ["a%2Fb%20c%2Bd.bson", "a%2Fb%20c%2Bd.metadata.json", "v.metadata.json"];
  assert.deepEqual(readdirSync(join(folder, "back")).toSorted(), files);
  await runAndSummarize((tally) => importMongodb(folder, { server, mongo }, tally));
  assert.deepEqual(await contentOf("back"), await contentOf("shop"));

  assert.match(await run(url, { namespace: "shop", db: "sent" }), /\n3 items written\n$/);
  assert.match(await run(url, { namespace: "shop", db: "sent" }), /\n0 items written, 3 skipped/);
  assert.deepEqual(await contentOf("sent"), await contentOf("shop"));

  await assert.rejects(run(folder, {}), /is not empty: name a new one/);
  await assert.rejects(run(url, { db: "x" }), /With --db say which namespace/);
  await assert.rejects(run(join(folder, "new"), { namespace: "none" }), /No buckets in none/);
  assert.deepEqual(readdirSync(folder), ["back"]);

  const long = `${"ü".repeat(50)}x`;
  await client.db("long").command({ insert: long, documents });
  await run(join(folder, "cut"), { namespace: "long", db: "whole" });
  assert.match(readdirSync(join(folder, "cut/whole")).join(), /^.{208}%24[\w-]{27}\.bson,/);
  await runAndSummarize((tally) => importMongodb(join(folder, "cut"), { server, mongo }, tally));
  assert.equal(await client.db("whole").collection(long).countDocuments(), 3);
  await client.close();
});
