import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { isCronosError } from "../base/errors.ts";
import { BlockingWritePolicy } from "./direct-writes.ts";
import { listenOnLockSocket } from "./lock-socket.ts";
import { lockDirectory } from "./real-disk-lock.ts";
import { RealDisk } from "./real-disk.ts";

async function directoryFor(context: TestContext): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-lock-"));
  context.after(() => rm(directory, { recursive: true }));
  return directory;
}

test("lockDirectory() takes over the lock of a process that died", async (context) => {
  const directory = await directoryFor(context);
  const { pid } = spawnSync(process.execPath, ["-e", ""]);
  await writeFile(join(directory, "LOCK"), JSON.stringify({ pid, started: "boot 1" }));
  const unlock = await new RealDisk().lockDirectory(directory);
  await unlock();
  assert.deepEqual(await readdir(directory), []);
});

test("lockDirectory() takes over a lock whose process id was reused", async (context) => {
  const directory = await directoryFor(context);
  const holder = { pid: process.ppid, started: "another boot 1" };
  await writeFile(join(directory, "LOCK"), JSON.stringify(holder));
  const unlock = await new RealDisk().lockDirectory(directory);
  await unlock();
});

test("lockDirectory() respects a live process and names it", async (context) => {
  const directory = await directoryFor(context);
  await writeFile(join(directory, "LOCK"), JSON.stringify({ pid: process.ppid, started: "" }));
  await assert.rejects(new RealDisk().lockDirectory(directory), (error) => {
    assert.ok(isCronosError(error, "LOCKED"));
    assert.match(error.message, new RegExp(`process ${process.ppid}`));
    return true;
  });
});

test("lockDirectory() grants the lock to exactly one of many contenders", async (context) => {
  const directory = await directoryFor(context);
  await writeFile(join(directory, "LOCK"), "not JSON");
  const disk = new RealDisk();
  const tries = Array.from({ length: 10 }, () => disk.lockDirectory(directory));
  const won = (await Promise.allSettled(tries)).filter((each) => each.status === "fulfilled");
  assert.equal(won.length, 1);
  // Only the lock and the winner's socket remain. The losers have cleaned up their files.
  const [lock, socket, ...more] = await readdir(directory);
  assert.equal(lock, "LOCK");
  assert.match(socket ?? "", /^LOCK\.[0-9a-f]{8}$/);
  assert.deepEqual(more, []);
});

test("lockDirectory() recovers from a process that died during a takeover", async (t) => {
  const directory = await directoryFor(t);
  const dead = (pid: number) => JSON.stringify({ pid, started: "another boot 1" });
  const after = (text: string) => {
    return `LOCK.after-${createHash("sha256").update(text).digest("hex").slice(0, 16)}`;
  };
  await writeFile(join(directory, "LOCK"), dead(1));
  await writeFile(join(directory, after(dead(1))), dead(2));
  await writeFile(join(directory, after(dead(2))), dead(3));
  const unlock = await lockDirectory(directory);
  assert.equal((await readdir(directory)).length, 2);
  await unlock();
  assert.deepEqual(await readdir(directory), []);
});

test("lockDirectory() warns and uses process ids where sockets are unavailable", async (t) => {
  const directory = await directoryFor(t);
  const listen = () => Promise.reject(new Error("listen ENOTSUP"));
  const warnings: string[] = [];
  const warn = (message: string) => void warnings.push(message);
  const unlock = await lockDirectory(directory, { listen, warn });
  const told = /^Directory .* cannot hold the socket .*\(listen ENOTSUP\): a server in/;
  assert.match(warnings.join(), told);
  await assert.rejects(lockDirectory(directory, { listen }), { code: "LOCKED" });
  await unlock();
  assert.deepEqual(await readdir(directory), []);
});

test("lockDirectory() reports a live holder even if the directory is not writable", async (t) => {
  const directory = await directoryFor(t);
  const unlock = await lockDirectory(directory);
  const listen = () => assert.fail("Nothing is written before the holder is known");
  await assert.rejects(lockDirectory(directory, { listen }), { code: "LOCKED" });
  await unlock();
});

test("lockDirectory() needs no space on the disk", async (context) => {
  const directory = await directoryFor(context);
  const mounted = spawnSync("mount", ["-t", "tmpfs", "-o", "size=64k", "tmpfs", directory]);
  if (mounted.status !== 0) return context.skip("needs the right to mount a small file system");
  try {
    await assert.rejects(writeFile(join(directory, "others"), Buffer.alloc(100_000)));
    let die = async (): Promise<void> => {};
    const listen: typeof listenOnLockSocket = async (...where) =>
      (die = await listenOnLockSocket(...where));
    await lockDirectory(directory, { listen });
    await assert.rejects(lockDirectory(directory), (error) => isCronosError(error, "LOCKED"));
    // Simulate a killed process, which leaves its LOCK file behind.
    await die();
    await (
      await lockDirectory(directory)
    )();
    assert.deepEqual(await readdir(directory), ["others"]);
  } finally {
    spawnSync("umount", [directory]);
  }
});

test("makeDirectory() syncs every directory that it created, and their parent", async (context) => {
  const parent = await directoryFor(context);
  const cases: [path: string, synced: string[]][] = [
    ["a/b/c", ["a/b/c", "a/b", "a", ""]],
    ["a/b/c", ["a/b/c", "a/b"]], // another process may have made it, and not synced it
    ["a/d/", ["a/d", "a"]],
  ];
  for (const [path, expected] of cases) {
    const disk = new RealDisk();
    const { mock } = context.mock.method(disk, "syncDirectory");
    await disk.makeDirectory(`${parent}/${path}`);
    const synced = mock.calls.map(({ arguments: [each] }) => each);
    assert.deepEqual(
      synced,
      expected.map((each) => join(parent, each)),
    );
  }
});

test("makeDirectory() fails where directories cannot be created", async (context) => {
  const disk = new RealDisk();
  await assert.rejects(disk.makeDirectory("/proc/cronosdb/data"), { code: "ENOENT" });
  const parent = await directoryFor(context);
  await disk.makeDirectory(`${parent}/a`);
  await (await disk.open(`${parent}/file`, { mode: "write" })).close();
  await assert.rejects(disk.makeDirectory(`${parent}/file`), { code: "EEXIST" });
  await assert.rejects(disk.makeDirectory(`${parent}/file/a`), { code: "ENOTDIR" });
});

test("makeDirectory() skips syncing directories that it may not read", async (context) => {
  const parent = await directoryFor(context);
  const disk = new RealDisk();
  const refuse = (code: string) => async () => {
    throw Object.assign(new Error(code), { code });
  };
  context.mock.method(disk, "syncDirectory", refuse("EACCES"));
  await disk.makeDirectory(`${parent}/a`);
  context.mock.method(disk, "syncDirectory", refuse("EIO"));
  await assert.rejects(disk.makeDirectory(`${parent}/b`), { code: "EIO" });
});

test("a durable file has the same bytes, however they are written", async (context) => {
  const path = join(await directoryFor(context), "log");
  const file = await new RealDisk().open(path, { mode: "write", durableWrites: true });
  const expected = Buffer.alloc(10_001, "abc");
  await file.write([expected.subarray(0, 5), expected.subarray(5)], 0, { pieceBytes: 4096 });
  const allows = context.mock.method(BlockingWritePolicy.prototype, "allows", () => false);
  await file.write([Buffer.from("po"), Buffer.from("ol")], 100);
  allows.mock.mockImplementation(() => true);
  await file.write([Buffer.from("dir"), Buffer.from("ect")], 4094);
  await file.close();
  expected.write("pool", 100);
  expected.write("direct", 4094);
  assert.deepEqual(await readFile(path), expected);
});
