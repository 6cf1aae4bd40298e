import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { documentOf } from "../../test/support/documents-fixture.ts";
import { runShards } from "../../test/support/linked-shards.ts";
import { scenarioPause } from "../../test/support/scenario-pause.ts";
import { removeCollatedIdIndexes } from "../../test/support/stale-indexes.ts";
import { until } from "../../test/support/until.ts";
import { must } from "../base/assert.ts";
import { globalNamespaceId } from "../models/namespaces/rows.ts";
import { RealClock } from "../ports/real-clock.ts";
import { RealDisk } from "../ports/real-disk.ts";
import { RealRandom } from "../ports/real-random.ts";
import type { Database } from "../engine/library/database-api.ts";
import { openEmbedded as open } from "./open-embedded.ts";
import { openOnDiskBaseTree } from "../engine/open/open-file-tree.ts";
import { open as openEngine, openDirectory } from "../engine/open/open.ts";
import { consolidateShards } from "./consolidate-shards.ts";

const keys = Array.from({ length: 600 }, (_, n) => `key:${n}`);
const namespaces = ["a", "b", "c", "d", "e", "f"];
const topics = ["moved", "divided"];
const ids = Array.from({ length: 40 }, (_, n) => String(n));
const unacknowledged = ids.filter((_, n) => n % 2 === 0);
const quiet = { warn: (_message: string): void => {} };

const folder = mkdtempSync(join(tmpdir(), "cronosdb-gather-"));
const spread = join(folder, "spread");
let copies = 0;
before(() => fill(spread));
after(() => rmSync(folder, { recursive: true }));

function copy(): string {
  const path = join(folder, String(++copies));
  cpSync(spread, path, { recursive: true });
  return path;
}

async function fill(path: string): Promise<void> {
  const db = await open(path);
  await Promise.all(keys.map((key) => db.keys.set(key, key)));
  await Promise.all(keys.map((key) => db.keys.hash.set(`hash:${key}`, { field: key })));
  for (const name of namespaces) {
    await db.namespaces.create(name);
    await db.zmap(name).set("entry", name);
  }
  await db.series("db").createDatabase();
  const point = (key: string) => ({ measurement: "m", tags: { key }, fields: { v: 1 } });
  await db.series("db").write(keys.map(point));
  for (const topic of topics) {
    await db.events.publishBatch(ids.map((id) => ({ topic, id, payload: id })));
  }
  await db.close();
  await runShards(path, async (meta, shards) => {
    await shards.spreadOver(3);
    shards.moveTopic({ namespace: "global", topic: "moved", shard: 1 });
    shards.moveTopic({ namespace: "global", topic: "divided", shard: 1, partitions: [2, 3, 4] });
    shards.moveTopic({ namespace: "global", topic: "divided", shard: 2, partitions: [5, 6, 7] });
    await until(() => !shards.placer.isMoving);
    assert.deepEqual(
      (await shards.report()).map((each) => each.topics),
      [1, 2, 1],
    );
    for (const topic of topics) await take(meta, topic, ({ id }) => !unacknowledged.includes(id));
  });
}

/**
 * Takes events until it has seen all given ids, and acknowledges the events that are marked as
 * done.
 */
async function take(
  { events }: Pick<Database, "events">,
  topic: string,
  isDone?: (event: { readonly id: string }) => boolean,
): Promise<void> {
  const wanted = new Set(isDone === undefined ? unacknowledged : ids);
  for await (const event of events.subscribe({ topic, group: "group", from: "earliest" })) {
    assert.ok(wanted.delete(event.id), `${event.id} of ${topic} has come again`);
    if (isDone?.(event) !== false) await event.ack();
    if (wanted.size === 0) return;
  }
}

async function checkAll(path: string, warn = quiet.warn): Promise<void> {
  const db = await open(path, { warn });
  const alive = new RealClock().keepAlive();
  try {
    assert.ok(!existsSync(join(path, "shards")));
    assert.deepEqual((await Promise.all(keys.map((key) => db.keys.get(key)))).map(String), keys);
    const fields = await Promise.all(keys.map((key) => db.keys.hash.get(`hash:${key}`, "field")));
    assert.deepEqual(fields.map(String), keys);
    const entries = await db.transact((tx) => namespaces.map((name) => tx.zmap(name).get("entry")));
    assert.deepEqual(entries.map(String), namespaces);
    const [points] = await db.series("db").query<{ sum: number }>("SELECT sum(v) FROM m");
    assert.equal(points?.rows[0]?.sum, keys.length);
    for (const topic of topics) await take(db, topic);
  } finally {
    await db.close();
    alive.cancel();
  }
}

test("open() consolidates several shards with all their data, and warns once", async () => {
  const path = copy();
  const said: string[] = [];
  await checkAll(path, (message) => void said.push(message));
  // Recreate the state after a kill during the removal of the last directory.
  mkdirSync(join(path, "shards/2.drained/store"), { recursive: true });
  await (await open(path, { warn: (message) => void said.push(message) })).close();
  assert.ok(!existsSync(join(path, "shards")));
  assert.equal(said.length, 1, String(said));
  assert.match(must(said[0]), /has 3 shards.*`cronosdb serve --processes 3` spreads it again/);
});

test("open() consolidates a bucket of 0.2.0 whose ids are equal under its collation", async () => {
  const path = copy();
  const rows = keys.flatMap((key) => [{ _id: key }, { _id: key.toUpperCase() }]);
  await runShards(path, async (meta, shards) => {
    const session = meta.openSession();
    const collation = documentOf({ locale: "en", strength: 2 });
    meta.documents.createBucket(session.context, "b", { collation });
    session.write(removeCollatedIdIndexes);
    await meta.bucket("b").insertMany(rows);
    await must(shards.documents.placer).place({ namespaceId: globalNamespaceId, name: "b" }, 1);
  });
  const db = await open(path, quiet);
  try {
    assert.equal(await db.bucket("b").count({}), rows.length);
    await assert.rejects(db.bucket("b").insert({ _id: "Key:1" }), { code: "ALREADY_EXISTS" });
  } finally {
    await db.close();
  }
});

test("open() resumes after kills, and keeps its process alive until it is done", async () => {
  const path = copy();
  const program = `
    const { open } = await import(${JSON.stringify(import.meta.resolve("../../lib/index.js"))});
    await (await open(process.argv[1], { warn: console.log })).close();
  `;
  for (const afterMs of [20, 150, 300, undefined]) {
    const args = ["--input-type=module", "-e", program, path];
    const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "inherit"] });
    child.stdout.once("data", () => {
      if (afterMs !== undefined) void scenarioPause(afterMs).then(() => child.kill("SIGKILL"));
    });
    const [code] = (await once(child, "close")) as [number | null];
    assert.ok(code === 0 || (code === null && afterMs !== undefined), `Status ${code}`);
  }
  await checkAll(path, assert.fail);
});

test("open() refuses shards that are missing, foreign, older or in use", async () => {
  const path = copy();
  const other = join(folder, "other");
  await runShards(path, async (meta) => void (await meta.keys.set("key:0", "key:0")));
  await runShards(other, (_meta, shards) => shards.spreadOver(3));
  const own = join(path, "shards/2");
  const away = join(folder, "away");
  const holder = await openEngine(own, { isShard: true });
  await assert.rejects(open(path, quiet), { code: "LOCKED" }).finally(() => holder.close());
  renameSync(own, away);
  const cases = [
    [undefined, /shards\/2, which is missing/],
    [other, /shards\/2 does not belong to the shard 0/],
    [spread, /Shard 2 is an older copy/],
  ] as const;
  for (const [source, message] of cases) {
    if (source !== undefined) cpSync(join(source, "shards/2"), own, { recursive: true });
    await assert.rejects(open(path, quiet), { code: "CORRUPTION", message });
    rmSync(own, { recursive: true, force: true });
  }
  renameSync(away, own);
  renameSync(join(path, "records"), away);
  await assert.rejects(open(path, quiet), /the log of shard 0 is missing/);
  renameSync(away, join(path, "records"));
  await checkAll(path);
});

test("consolidateShards() gives up when the disk of shard 0 is full, and loses nothing", async () => {
  const path = copy();
  const gathered = consolidateShards(path, quiet, (directory, options) => {
    const disk = new RealDisk();
    if (directory === path) disk.freeBytes = async () => 0;
    const openBaseTree = (store: string) => openOnDiskBaseTree(disk, store, quiet);
    const machine = { clock: new RealClock(), random: new RealRandom() };
    return openDirectory(directory, { ...machine, disk, openBaseTree }, options);
  });
  await assert.rejects(gathered, { code: "DISK_FULL", message: /^Cannot merge the shards in/ });
  await checkAll(path);
});
