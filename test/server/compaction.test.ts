/** Compaction and the size of backups, on real files and through every interface. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  statfsSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { MongoClient } from "mongodb";
import { logIndex } from "../../src/base/ids.ts";
import { connect, open } from "../../src/index.ts";
import type { Database } from "../../src/index.ts";
import { openLmdbTree } from "../../src/store/lmdb/lmdb-tree.ts";
import { runCommand } from "../support/server-process.ts";
import { shardedServers } from "../support/sharded-server.ts";
import { hasCode } from "../support/test-shard.ts";
import { until } from "../support/until.ts";

const names = Array.from({ length: 4_000 }, (_, n) => `key:${n}`);
const kept = names.filter((_, n) => n % 10 === 0);
const value = "x".repeat(1_000);
const sizeOf = (directory: string) => statSync(join(directory, "store/base.mdb")).size;

/** All keys take 2.7 MB on each of the two shards, and the kept ones about 0.45 MB. */
function assertSmall(dataDir: string): void {
  for (const directory of [dataDir, join(dataDir, "shards/1")])
    assert.ok(sizeOf(directory) < 800_000);
}

/** Leaves a tenth of the keys in a file that had them all. */
async function fillAndDelete(db: Database): Promise<void> {
  await Promise.all(names.map((name) => db.keys.set(name, value)));
  await db.compact();
  await db.keys.delete(...names.filter((_, n) => n % 10 !== 0));
}

test("a server of two shards shrinks by the command, the library and MongoDB's compact", async (t) => {
  const { dataDir, folder, start } = shardedServers(t);
  const server = await start(["--processes", "2", "--mongo-addr", "127.0.0.1:0"]);
  await server.logged("All keys are on their shards", "ever");
  const db = await connect(server.ready.grpc ?? "");
  const mongo = await MongoClient.connect(`mongodb://${server.ready.mongo}`);
  t.after(() => Promise.all([db.close({ timeoutMs: 0 }), mongo.close()]));
  await mongo.db("global").collection("any").insertOne({});
  const ways = [
    async () =>
      assert.match(
        (await runCommand(["compact", server.url("")])).stdout,
        /from [\d.]+ MB to [01]\.\d MB/,
      ),
    async () =>
      assert.ok((await mongo.db("global").command({ compact: "any" }))["bytesFreed"] > 3e6),
    () => db.compact(),
  ];
  await fillAndDelete(db);
  const copy = join(folder, "copy");
  assert.equal((await runCommand(["backup", dataDir, copy])).code, 0);
  for (const compact of ways) {
    if (compact !== ways[0]) await fillAndDelete(db);
    await compact();
    assertSmall(dataDir);
    assert.equal(await db.keys.exists(...names), kept.length);
  }
  assert.match(
    (await runCommand(["compact", dataDir])).stderr,
    /in use: give the server's HTTP URL/,
  );
  await Promise.all([db.close(), mongo.close()]);
  await server.stop();
  assert.equal((await runCommand(["compact", copy])).code, 0);
  assertSmall(copy);
  assert.equal((await runCommand(["inspect", copy])).code, 0);
});

test("a backup soon after FLUSHALL is small, and a kill during a compaction loses nothing", async (t) => {
  const { dataDir, folder, start, connect: connectResp } = shardedServers(t);
  const server = await start();
  const ask = await connectResp(server);
  const setAll = (prefix: string) =>
    ask("MSET", ...names.flatMap((name) => [prefix + name, value]));
  for (const prefix of "abcd") await setAll(prefix);
  void fetch(server.url("/api/v1/compaction"), { method: "POST" }).catch(() => {});
  const isDone = async () =>
    (await (await fetch(server.url("/api/v1/compaction"))).text()).includes("done");
  await until(async () => existsSync(join(dataDir, "store/compacted")) || isDone());
  await server.stop("SIGKILL");
  const again = await start();
  const askAgain = await connectResp(again);
  assert.equal(await askAgain("DBSIZE"), String(4 * names.length));
  assert.ok(!existsSync(join(dataDir, "store/compacted")));
  await askAgain("FLUSHALL");
  await askAgain("SET", "left", "1");
  const freeable = async () =>
    (await (await fetch(again.url("/api/v1/compaction"))).json()) as { bytesFreeable: number };
  await until(async () => (await freeable()).bytesFreeable > 16e6);
  const backup = join(folder, "small.backup");
  assert.equal((await runCommand(["backup", again.url(""), backup])).code, 0);
  assert.ok(statSync(backup).size < 1e6);
  assert.equal((await runCommand(["restore", backup, join(folder, "restored")])).code, 0);
  const restored = await open(join(folder, "restored"));
  assert.equal(String(await restored.keys.get("left")), "1");
  await restored.close();
});

/** Returns the path of a new file system of 48 MB, or skips the test. */
function mountSmallDisk(t: TestContext): string | undefined {
  const disk = mkdtempSync(join(tmpdir(), "cronosdb-compact-"));
  const isMounted =
    spawnSync("mount", ["-t", "tmpfs", "-o", "size=48m", "tmpfs", disk]).status === 0;
  t.after(() => {
    if (isMounted) spawnSync("umount", ["--lazy", disk]);
    rmSync(disk, { recursive: true, force: true });
  });
  return isMounted ? disk : void t.skip("needs the right to mount a small file system");
}

test("a compaction that does not fit on the disk changes nothing", async (t) => {
  const disk = mountSmallDisk(t);
  if (disk === undefined) return;
  const directory = join(disk, "data");
  mkdirSync(directory);
  const db = await open(directory);
  await Promise.all(names.map((name) => db.keys.set(name, value)));
  await db.compact();
  await db.keys.delete(...kept);
  const { bavail, bsize } = statfsSync(disk);
  writeFileSync(join(disk, "other"), Buffer.alloc(bavail * bsize - 14 * 2 ** 20));
  await assert.rejects(db.compact(), hasCode("DISK_FULL"));
  assert.ok(!existsSync(join(directory, "store/compacted")));
  await db.keys.set("later", "1");
  rmSync(join(disk, "other"));
  const { bytesBefore, bytesAfter } = await db.compact();
  assert.ok(bytesAfter < bytesBefore);
  assert.equal(await db.keys.exists(...names, "later"), names.length - kept.length + 1);
  await db.close();
});

test("a disk that fills up at any step of a compaction loses nothing", async (t) => {
  const disk = mountSmallDisk(t);
  if (disk === undefined) return;
  const other = join(disk, "other");
  let tree = openLmdbTree(disk);
  t.after(() => tree.close());
  const model = new Map<string, string>();
  const write = async (keys: readonly string[]): Promise<void> => {
    const index = logIndex(tree.appliedIndex + 1);
    const text = String(index).padEnd(200);
    await tree.write(
      keys.map((key) => ({ kind: "put", key, value: Buffer.from(text) })),
      index,
    );
    for (const key of keys) model.set(key, text);
  };
  const stored = () =>
    new Map(
      Array.from(tree.range("", undefined), ([key, row]) => [key, Buffer.from(row).toString()]),
    );
  await write(names.toSorted());
  // The steps are three slices of rows, and the replacement of the file.
  for (const fullAt of [0, 1, 2, 3]) {
    for (const flushes of [false, true]) {
      let step = 0;
      const compaction = tree.compact(async () => {
        if (step++ !== fullAt) return;
        const { bavail, bsize } = statfsSync(disk);
        writeFileSync(other, Buffer.alloc(bavail * bsize));
        // Whether a flush fits depends on the free pages. One that fails is repeated below.
        if (flushes) await write(kept.toSorted()).catch(() => {});
      });
      await assert.rejects(
        compaction,
        (error) => hasCode("DISK_FULL")(error) || (flushes && hasCode("UNAVAILABLE")(error)),
      );
      assert.ok(!existsSync(join(disk, "compacted")));
      if (!flushes) assert.deepEqual(stored(), model);
      rmSync(other);
      await write(kept.toSorted());
      await tree.close();
      tree = openLmdbTree(disk);
      assert.deepEqual(stored(), model);
    }
  }
  await tree.compact(async () => {});
  assert.deepEqual(stored(), model);
});
