/** Copies every kind of collection between CronosDB and mongod with mongodump and mongorestore. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { BSON } from "mongodb";
import type { Db, Document, MongoClient } from "mongodb";
import { MongoDatabase } from "../support/mongo-database.ts";
import { withMongod } from "../support/mongod.ts";
import { randomMeasurements } from "../support/random-measurements.ts";
import { requireServer } from "../support/real-server.ts";
import { reportSeedOnFailure, testSeed } from "../support/torture.ts";

interface Server {
  readonly address: string;
  readonly client: MongoClient;
}

interface Kind {
  readonly options?: Document;
  readonly indexes?: readonly Document[];
  readonly documents?: readonly Document[];
  /** Filters whose results depend on an index, a collation or the bounds of a bucket. */
  readonly filters?: readonly Document[];
}

const century = 100 * 365 * 86_400;
const caseless = { locale: "en", strength: 1 };
const timeseries = { timeField: "t", metaField: "m" };
const few = ["b", "A", "a", "Z", "c"].map((name, at) => ({
  _id: 9 - at,
  t: new Date(Date.UTC(2024, 0, 1, 0, 0, at)),
  m: "north",
  name,
  size: { w: at, h: [9 - at, at] },
  place: [at, at],
}));
const byBounds = [{ "size.w": { $gt: 3 } }, { "size.h": { $lt: 1 } }];

const kinds: Readonly<Record<string, Kind>> = {
  empty: {},
  plain: { documents: randomMeasurements(testSeed, 100) },
  capped: { options: { capped: true, size: 4096, max: 3 }, documents: few },
  clustered: {
    options: { clusteredIndex: { key: { _id: 1 }, unique: true }, expireAfterSeconds: century / 2 },
    documents: few,
  },
  validated: {
    options: { validator: { name: { $type: "string" } }, validationLevel: "moderate" },
    documents: few,
  },
  collated: { options: { collation: caseless }, documents: few, filters: [{ name: "a" }] },
  indexed: {
    indexes: [
      { key: { t: 1 }, expireAfterSeconds: century / 2 },
      { key: { name: 1 }, unique: true },
      { key: { name: -1 }, collation: caseless, hidden: true },
      { key: { "size.w": 1 }, partialFilterExpression: { "size.w": { $gt: 1 } } },
      { key: { rare: 1 }, sparse: true },
      { key: { m: "text" }, weights: { m: 3 }, default_language: "german" },
      { key: { place: "2dsphere" } },
      { key: { place: "2d" }, bits: 20 },
      { key: { m: "hashed" } },
      { key: { "size.$**": 1 } },
    ],
    documents: few,
    filters: [{ $text: { $search: "north" } }, { place: { $near: [0, 0], $maxDistance: 2 } }],
  },
  view: { options: { viewOn: "indexed", pipeline: [{ $match: { name: "a" } }] } },
  emptySeries: { options: { timeseries } },
  series: {
    options: { timeseries },
    documents: randomMeasurements(testSeed, 1000),
    filters: [{ m: "north" }, { t: { $gt: new Date("2024-01-01T00:33:00Z") } }, { _id: 700 }],
  },
  expiringSeries: {
    options: {
      timeseries: { ...timeseries, granularity: "hours" },
      expireAfterSeconds: century / 2,
    },
    indexes: [{ key: { t: -1 } }, { key: { place: "2dsphere" } }],
    documents: few,
    filters: byBounds,
  },
  collatedSeries: {
    options: {
      timeseries: { timeField: "t", bucketMaxSpanSeconds: 100, bucketRoundingSeconds: 100 },
      collation: caseless,
    },
    documents: [
      ...few,
      { _id: 1, t: new Date("1960-01-01") },
      { _id: 2, t: new Date("2200-01-01") },
    ],
    filters: [{ name: { $gte: "z" } }, { t: { $lt: new Date(0) } }, { t: { $gt: new Date(5e12) } }],
  },
  regularSeries: {
    options: { timeseries },
    documents: Array.from({ length: 1500 }, (_, at) => {
      return { _id: at, t: new Date(1.7e12 + 3000 * at), m: at % 2, v: at / 2 };
    }),
    filters: [{ v: 700.5 }, { t: new Date(1.7e12 + 3000 * 1499) }],
  },
};

async function fill(db: Db): Promise<void> {
  for (const [name, { options, indexes = [], documents = [] }] of Object.entries(kinds)) {
    await db.command({ create: name, ...options });
    const named = indexes.map((index, at) => ({ ...index, name: `index${at}` }));
    if (named.length > 0) await db.command({ createIndexes: name, indexes: named });
    if (documents.length > 0) await db.collection(name).insertMany([...documents]);
  }
}

/** Returns the documents with their exact types. A time series keeps no order of top-level fields. */
async function contentOf(db: Db, name: string, filter: Document = {}): Promise<string[]> {
  const exact = { promoteValues: false, bsonRegExp: true };
  const found = await db.collection(name).find(filter, exact).toArray();
  const texts = found.map((document) => {
    const fields = Object.entries(document);
    if (/series/i.test(name)) fields.sort(([a], [b]) => a.localeCompare(b));
    return BSON.EJSON.stringify(fields, { relaxed: false });
  });
  return name === "capped" ? texts : texts.toSorted();
}

async function definitionOf(db: Db, name: string): Promise<unknown> {
  const [info] = await db.listCollections({ name }, { nameOnly: false }).toArray();
  const indexes = info?.type === "view" ? [] : await db.collection(name).indexes();
  // mongod adds an index to a time series, and each server has its own version of geo indexes.
  const own = indexes
    .filter((index) => index.name !== "m_1_t_1")
    .map((index) => [index.name, { ...index, "2dsphereIndexVersion": 0 }]);
  return { type: info?.type, options: info?.options, indexes: Object.fromEntries(own) };
}

test("mongodump and mongorestore", async (t) => {
  const mongod = requireServer(t, "mongod");
  const mongodump = requireServer(t, "mongodump");
  const mongorestore = requireServer(t, "mongorestore");
  if (mongod === undefined || mongodump === undefined || mongorestore === undefined) return;
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-dump-"));
  t.after(() => rm(directory, { recursive: true, force: true }));
  const archive = `--archive=${join(directory, "archive")}`;
  const run = (tool: string, { address }: Server, ...flags: string[]) => {
    return promisify(execFile)(tool, [`--host=${address}`, archive, ...flags]);
  };
  const restore = (to: Server, source = "source") => {
    return run(mongorestore, to, "--drop", `--nsFrom=${source}.*`, "--nsTo=copy.*");
  };
  const database = await MongoDatabase.start([], t);
  const ours = { address: database.address, client: await database.connect() };

  await withMongod(mongod, async ({ client, port }) => {
    const theirs = { address: `127.0.0.1:${port}`, client };
    await Promise.all([ours, theirs].map((server) => fill(server.client.db("source"))));
    const directions = { "from mongod": [theirs, ours], "to mongod": [ours, theirs] } as const;
    const all = Object.entries({ ...directions, "to CronosDB itself": [ours, ours] as const });
    for (const [direction, [from, to]] of all) {
      await t.test(`copy every kind of collection ${direction}`, () => {
        return reportSeedOnFailure(testSeed, async () => {
          await run(mongodump, from, "--db=source");
          await restore(to);
          const [source, copy] = [from.client.db("source"), to.client.db("copy")];
          for (const [name, { filters = [] }] of Object.entries(kinds)) {
            assert.deepEqual(await definitionOf(copy, name), await definitionOf(source, name));
            for (const filter of [{}, ...filters]) {
              const expected = await contentOf(source, name, filter);
              assert.ok(expected.length > 0 || name.startsWith("empty"), name);
              assert.deepEqual(await contentOf(copy, name, filter), expected);
            }
            if (to !== theirs || name === "view") continue;
            const { errors, warnings } = await copy.command({
              validate: name,
              checkBSONConformance: true,
            });
            assert.deepEqual({ name, errors, warnings }, { name, errors: [], warnings: [] });
          }
        });
      });
    }

    await t.test("select measurements by their meta field", async () => {
      await run(mongodump, ours, "--db=source", "--collection=series", '--query={"m.a": 1}');
      await restore(theirs);
      const expected = await contentOf(client.db("source"), "series", { "m.a": 1 });
      assert.deepEqual(await contentOf(client.db("copy"), "series"), expected);
    });

    await t.test("fail if they cannot copy everything", async () => {
      const shared = await client.db("shared").createCollection("series", { timeseries });
      await shared.insertMany(few.map((each): Document => ({ ...each, _id: 1 })));
      await run(mongodump, theirs, "--db=shared");
      await assert.rejects(restore(ours, "shared"), /share an _id/);
      const timeless = await ours.client.db("timeless").createCollection("series", { timeseries });
      await timeless.insertOne({ t: "noon" });
      await assert.rejects(run(mongodump, ours, "--db=timeless"), /has no date in 't'/);
      await assert.rejects(run(mongodump, ours, "--oplog"), /oplog/);
      await assert.rejects(run(mongodump, ours, "--db=source", "--dumpDbUsersAndRoles"));
    });
  });
});
