/**
 * The directories of 6e47689f.tar.gz, which servers of release 0.2.0 wrote, and their checks:
 *
 *   killed          one process that was killed, with rows in its base tree and in its log
 *   shards          three stopped shards, with moved and divided buckets and topics
 *   shards.backup   a backup that was made while those shards ran
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { MongoClient } from "mongodb";
import type { Db } from "mongodb";
import { PipelinedRespClient } from "../../src/cli/transfer/pipelined-resp-client.ts";
import type { Database } from "../../src/index.ts";
import { ServerProcess } from "../support/server-process.ts";
import { finishJobs, finishWorkflows, KEPT_MS, writeJobs } from "./format-3-jobs.ts";
import type { Release } from "./format-3-jobs.ts";
import { checkKeys, writeKeys } from "./format-3-keys.ts";
import type { SendCommand } from "./format-3-keys.ts";

export const mongoFlags = ["--mongo-addr", "127.0.0.1:0"];

const directories = [
  { name: "killed", flags: [], signal: "SIGKILL" },
  { name: "shards", flags: ["--processes", "3"], signal: "SIGTERM" },
] as const;

const placements = [
  "move --shard 2 --namespace shop --bucket moved",
  "divide --namespace shop --bucket byId",
  "divide --namespace shop --bucket byCustomer --key customer",
  "move --shard 2 --topic moved",
  "move --shard 1 --topic divided",
  "move --shard 2 --topic divided --partitions 2-3",
];

const buckets = ["moved", "byId", "byCustomer"];
const topics = ["moved", "divided"];
const orders = Array.from({ length: 24 }, (_, n) => ({
  _id: n,
  customer: `c${n % 8}`,
  note: n === 5 ? "wrapped presents" : "plain box",
  at: { type: "Point", coordinates: [n, 10] },
  vector: [n, 1],
}));
const eventIds = [..."abcdefghijkl"];
const UNSIGNED_MAX = "18446744073709551615";

interface Clients {
  readonly db: Database;
  readonly shop: Db;
  readonly ask: SendCommand;
}

async function withClients(
  server: ServerProcess,
  release: Release,
  use: (clients: Clients) => Promise<void>,
): Promise<void> {
  const db = await release.connect(String(server.ready.grpc));
  const mongo = await MongoClient.connect(`mongodb://${server.ready.mongo}/?directConnection=true`);
  const link = await PipelinedRespClient.open({ host: "127.0.0.1", port: server.respPort });
  try {
    await use({ db, shop: mongo.db("shop"), ask: (...words) => link.request(words).then(String) });
  } finally {
    link.close();
    await Promise.all([db.close(), mongo.close()]);
  }
}

/** Writes the directories into `parent`. `program` is the path of the release's `cronosdb`. */
export async function writeFormat3(parent: string, program: string, release: Release) {
  // The stack of a stored error would contain paths of the machine that makes the archive.
  Error.stackTraceLimit = 0;
  const run = (...args: string[]) => execFileSync(process.execPath, [program, ...args]);
  for (const { name, flags, signal } of directories) {
    const path = join(parent, name);
    const allFlags = [...flags, ...mongoFlags, "--memtable-size", "32KB"];
    const server = await ServerProcess.start(path, allFlags, { program });
    try {
      await withClients(server, release, async ({ db, shop, ask }) => {
        await writeKeys(ask);
        await writeBuckets(shop);
        await writeTopics(db);
        await db.series("meters").createDatabase();
        await db.series("meters").write(`counter value=${UNSIGNED_MAX}u 1`);
        await writeJobs(db, release);
      });
      if (name !== "shards") continue;
      for (const words of placements) run("cluster", ...words.split(" "), server.url(""));
      await checkPlacement(server);
      run("backup", server.url(""), `${path}.backup`);
    } finally {
      await server.stop(signal);
    }
  }
}

export function checkFormat3(server: ServerProcess, release: Release): Promise<void> {
  return withClients(server, release, async ({ db, shop, ask }) => {
    await checkKeys(ask);
    await checkBuckets(shop);
    await checkTopics(db);
    const points = await fetch(server.url("/query?db=meters&q=SELECT+value+FROM+counter"));
    assert.match(await points.text(), new RegExp(`,${UNSIGNED_MAX}]`));
    await finishJobs(db, release);
    await finishWorkflows(db, release);
  });
}

export async function checkPlacement(server: ServerProcess): Promise<void> {
  const expected = {
    "buckets/moved?namespace=shop": '"shards":[2]',
    "buckets/byId?namespace=shop": '"shards":[0,1,2]',
    "buckets/byCustomer?namespace=shop": '"shards":[0,1,2]',
    "topics/moved": '"shard":2',
    "topics/divided": "[1,1,2,2]",
  };
  for (const [path, shards] of Object.entries(expected)) {
    const json = await (await fetch(server.url(`/api/v1/${path}`))).text();
    assert.ok(json.includes(shards), `${path}: ${json}`);
  }
}

async function writeBuckets(shop: Db): Promise<void> {
  const fields = [{ type: "vector", path: "vector", numDimensions: 2, similarity: "euclidean" }];
  for (const name of buckets) {
    const bucket = shop.collection<{ _id: number }>(name);
    await bucket.createIndexes([{ key: { note: "text" } }, { key: { at: "2dsphere" } }]);
    await bucket.createSearchIndex({ name: "near", type: "vectorSearch", definition: { fields } });
    await bucket.insertMany(orders);
  }
  const limits = { capped: true, size: 4096, max: 3 };
  const recent = await shop.createCollection<{ _id: number }>("recent", limits);
  for (const _id of [4, 9, 2, 7]) await recent.insertOne({ _id });
}

async function checkBuckets(shop: Db): Promise<void> {
  const near = { $geometry: { type: "Point", coordinates: [7, 10] }, $maxDistance: 1 };
  const search = { index: "near", path: "vector", queryVector: [9, 1], limit: 1, exact: true };
  for (const name of buckets) {
    const bucket = shop.collection<{ _id: number }>(name);
    const find = (filter: object) => bucket.find(filter).sort({ _id: 1 }).toArray();
    assert.deepEqual(await find({}), orders);
    for (const order of orders) assert.deepEqual(await find({ _id: order._id }), [order]);
    assert.deepEqual(await find({ customer: "c3" }), [orders[3], orders[11], orders[19]]);
    assert.deepEqual(await find({ $text: { $search: "present" } }), [orders[5]]);
    assert.deepEqual(await find({ at: { $near: near } }), [orders[7]]);
    assert.deepEqual(await bucket.aggregate([{ $vectorSearch: search }]).toArray(), [orders[9]]);
    await assert.rejects(bucket.insertMany(orders.slice(0, 1)), { code: 11_000 });
  }
  const recent = shop.collection<{ _id: number }>("recent");
  await recent.insertOne({ _id: 1 });
  assert.deepEqual(await recent.find().toArray(), [{ _id: 2 }, { _id: 7 }, { _id: 1 }]);
}

async function writeTopics({ events }: Database): Promise<void> {
  for (const topic of topics) {
    await events.configureTopic(topic, { partitions: 4, retentionMs: 0, dedupTtlMs: KEPT_MS });
    await events.publish({ topic, id: "acknowledged", at: 1, payload: "acknowledged" });
    for await (const event of events.subscribe({ topic, group: "workers" })) {
      await event.ack();
      break;
    }
    await events.publishBatch(eventIds.map((id) => ({ topic, id, at: 1, payload: id })));
  }
  // A dead letter blocks the later events of its key in an ordered group.
  await events.configureTopic("ordered", { maxAttempts: 1, retentionMs: 0 });
  const perKey = { tag: "customer", ordered: true, onDead: "block" } as const;
  await events.limitGroup("workers", "ordered", { perKey });
  await events.publishBatch([ordered("dead", "ann"), ordered("blocked", "ann")]);
  for await (const event of events.subscribe({ topic: "ordered", group: "workers" })) {
    await event.nack("It is broken");
    break;
  }
}

async function checkTopics({ events }: Database): Promise<void> {
  for (const topic of topics) {
    for (const id of ["acknowledged", ...eventIds]) {
      assert.equal((await events.publish({ topic, id, at: 1, payload: id })).duplicate, true, id);
    }
    const received: string[] = [];
    for await (const event of events.subscribe({ topic, group: "workers" })) {
      await event.ack();
      if (received.push(event.id) === eventIds.length) break;
    }
    assert.deepEqual(received.sort(), eventIds);
  }
  await events.publish(ordered("free", "bob"));
  for await (const event of events.subscribe({ topic: "ordered", group: "workers" })) {
    assert.equal(event.id, "free");
    await event.ack();
    break;
  }
}

function ordered(id: string, customer: string) {
  return { topic: "ordered", id, at: 1, payload: id, meta: { customer } };
}
