/**
 * Writes all kinds of data through the client of commit ae29316c, and checks them after an upgrade.
 * The written data must never change; see contents.ts.
 */
import assert from "node:assert/strict";
import type { PipelinedRespClient } from "../../src/cli/transfer/pipelined-resp-client.ts";
import type { DatabaseWithoutJobs } from "../../src/engine/library/database-api.ts";
import { checkCollations, writeCollations } from "./collation-contents.ts";
import type { Query } from "./collation-contents.ts";
import {
  checkBaseContents,
  checkLaterFeatures,
  writeBaseContents,
  writeLogOnlyKey,
  writeLaterFeatures,
} from "./contents.ts";
import { checkTypes, writeTypes } from "./type-contents.ts";

const FAR = new Date(Date.UTC(2090, 0, 1));
/** More points than the smallest head holds, so that some are sealed into blocks. */
const POINTS = 600;
const range = (count: number): number[] => Array.from({ length: count }, (_, at) => at);
/** Enough keys for every shard to have some. */
const keys = range(20).map((n) => `key:${n}`);

const places = range(12).map((n) => ({
  _id: n,
  code: `c${n}`,
  city: ["Rome", "Oslo", "Lima"][n % 3],
  size: n,
  tags: [`t${n % 2}`, `u${n % 4}`],
  note: n % 4 === 0 ? "old harbour" : "new town",
  at: { type: "Point", coordinates: [n, n] },
  point: [n, n],
  until: FAR,
  ...(n < 2 && { rare: n }),
}));

const indexes: readonly (readonly [key: Record<string, 1 | -1 | string>, options: object])[] = [
  [{ code: 1 }, { unique: true }],
  [{ city: 1, size: -1 }, {}],
  [{ tags: 1 }, {}],
  [{ rare: 1 }, { sparse: true }],
  [{ size: 1 }, { partialFilterExpression: { size: { $gt: 9 } } }],
  [{ until: 1 }, { expireAfterSeconds: 60 }],
  [{ city: -1 }, { hidden: true }],
  [{ code: "hashed" }, {}],
  [{ note: "text" }, {}],
  [{ at: "2dsphere" }, {}],
  [{ point: "2d" }, {}],
  [{ "$**": 1 }, {}],
];

export async function writeFormat2(db: DatabaseWithoutJobs): Promise<void> {
  // By default ids and events are kept for a week, and the checks would fail after that.
  const kept = { dedupTtlMs: FAR.getTime() - Date.now(), retentionMs: 0 };
  await db.events.configureTopic("jobs", { ...kept, partitions: 2 });
  await db.events.configureTopic("mail", kept);
  await writeBaseContents(db);
  await writeLaterFeatures(db);
  await writeTypes(db);
  const lines = range(POINTS).map((n) => `load,host=h${n % 8} v=${n}i ${1_700_000_000 + n}`);
  await db.series("hosts").createDatabase();
  await db.series("hosts").write(lines.join("\n"), { precision: "s" });
  for (const key of keys) await db.keys.set(key, key);
  await db.zmap("shop").set("order:2", "bob");
  const bucket = db.namespace("shop").bucket("places");
  await bucket.insertMany(places);
  for (const [key, options] of indexes) await bucket.createIndex(key as never, options);
  await writeCollations(db);
  await writeLogOnlyKey(db);
}

/** Writes, over RESP, the data for which the typed client has no methods. */
export async function writeCommands(link: PipelinedRespClient): Promise<void> {
  const vector = '{"$vector": {"field": "e", "dimensions": 2, "distance": "cosine"}}';
  const notes = ['{"n": "sea", "e": [1, 0]}', '{"n": "sky", "e": [0, 1]}'];
  const commands = [
    ["BUCKET.CREATE", "notes", "INDEXES", vector],
    ["BUCKET.INSERT", "notes", "DOCS", ...notes],
    // The indexes and queries of this bucket inherit its collation.
    ["BUCKET.CREATE", "streets", "COLLATION", '{"locale": "da", "strength": 1}'],
    ["BUCKET.INDEX", "CREATE", "streets", '{"name": {"bson_type": "string", "unique": true}}'],
    ["BUCKET.INSERT", "streets", "DOCS", '{"name": "Aaboulevard"}', '{"name": "Aa\u0301gade"}'],
    ["ACL", "SETUSER", "ann", "on", ">secret", "~key:*", "+@read"],
  ];
  for (const command of commands) await link.request(command);
}

export async function checkFormat2(db: DatabaseWithoutJobs): Promise<void> {
  await checkCollations(db);
  await checkBaseContents(db);
  await checkLaterFeatures(db);
  await checkTypes(db);
  const [load] = await db.series("hosts").query("SELECT count(v), max(v) FROM load");
  assert.deepEqual(
    load?.rows.map(({ count, max }) => [count, max]),
    [[POINTS, POINTS - 1]],
  );
  for (const key of keys) assert.equal(String(await db.keys.get(key)), key);
  assert.equal(String(await db.zmap("shop").get("order:2")), "bob");
  await checkPlaces(db);
  const streets = db.bucket("streets");
  assert.equal(await streets.count({ name: "ÅGADE" }), 1);
  await assert.rejects(streets.insert({ name: "åboulevard" }), { code: "ALREADY_EXISTS" });
}

async function checkPlaces(db: DatabaseWithoutJobs): Promise<void> {
  const bucket = db.namespace("shop").bucket("places");
  assert.deepEqual(await bucket.find({}).toArray(), places);
  assert.equal((await bucket.listIndexes()).filter(({ name }) => name !== "_id_").length, 12);
  const near = { $geometry: { type: "Point", coordinates: [5, 5] }, $maxDistance: 1 };
  const queries: readonly (readonly [filter: Query, hint: string | undefined, ids: number[]])[] = [
    [{ code: "c3" }, "code_1", [3]],
    [{ city: "Oslo", size: { $gt: 4 } }, "city_1_size_-1", [10, 7]],
    [{ tags: "u1" }, "tags_1", [1, 5, 9]],
    [{}, "rare_1", [0, 1]],
    [{}, "size_1", [10, 11]],
    [{ code: "c4" }, "code_hashed", [4]],
    [{ $text: { $search: "harbour" } }, undefined, [0, 4, 8]],
    [{ at: { $near: near } }, undefined, [5]],
  ];
  for (const [filter, hint, ids] of queries) {
    const found = await bucket.find(filter, hint === undefined ? {} : { hint }).toArray();
    assert.deepEqual(
      found.map(({ _id }) => _id),
      ids,
      JSON.stringify(filter),
    );
  }
  await assert.rejects(bucket.insert({ code: "c3" }), { code: "ALREADY_EXISTS" });
}

/** Checks the data of writeCommands(). `ask` sends a command and returns its reply as text. */
export async function checkCommands(ask: (...words: string[]) => Promise<string>): Promise<void> {
  assert.match(await ask("BUCKET.VECTOR", "notes", "e", "[0, 1]", "TOP", "1"), /sky/);
  assert.equal(await ask("AUTH", "ann", "secret"), "OK");
  assert.equal(await ask("GET", "key:7"), "key:7");
  assert.match(await ask("SET", "key:7", "x").catch(String), /NOPERM/);
}
