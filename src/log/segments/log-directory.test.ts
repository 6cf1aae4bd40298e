import assert from "node:assert/strict";
import { mkdir, mkdtemp, readdir, rename, rm, symlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { hasCode } from "../../../test/support/test-shard.ts";
import { epoch, logIndex } from "../../base/ids.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { RealDisk } from "../../ports/real-disk.ts";
import { RealRandom } from "../../ports/real-random.ts";
import { findLogDirectory, openLogDirectory } from "./log-directory.ts";
import { openSegmentLog } from "./segment-log.ts";
import type { SegmentLog } from "./segment-log.ts";

const disk = new RealDisk();
const components = { disk, clock: new RealClock(), random: new RealRandom() };
/** This size fits two records in each segment. */
const settings = { segmentBytes: 2500 };

async function open(directory: string): Promise<SegmentLog> {
  return openSegmentLog(directory, components, settings);
}

async function append(log: SegmentLog, count: number): Promise<void> {
  for (let left = count; left > 0; left--) {
    const chunks = [Buffer.alloc(1000, "x")];
    await log.append({ index: logIndex(log.head + 1), time: 1, epoch: epoch(1), chunks });
  }
}

/** A data directory with five records in three segments under their old names. */
async function oldData(context: TestContext): Promise<string> {
  const dataDir = await mkdtemp(join(tmpdir(), "cronosdb-log-"));
  context.after(() => rm(dataDir, { recursive: true }));
  const log = await open(`${dataDir}/log`);
  await append(log, 5);
  await log.close();
  for (const name of await readdir(`${dataDir}/log`)) await renameBack(`${dataDir}/log/${name}`);
  return dataDir;
}

async function renameBack(path: string): Promise<void> {
  await rename(path, path.replace(/\.segment$/, ".log"));
}

async function readsAll(dataDir: string, count = 5): Promise<void> {
  const log = await open(await openLogDirectory(disk, dataDir));
  await append(log, 1);
  const indexes: number[] = [];
  for await (const { index } of log.read(logIndex(1))) indexes.push(index);
  await log.close();
  assert.deepEqual(
    indexes,
    Array.from({ length: count + 1 }, (_, at) => at + 1),
  );
}

test("openLogDirectory() renames a legacy log once", async (t) => {
  const dataDir = await oldData(t);
  assert.equal(await findLogDirectory(disk, dataDir), `${dataDir}/log`);
  await readsAll(dataDir);
  assert.deepEqual(await readdir(dataDir), ["records"]);
  for (const name of await readdir(`${dataDir}/records`)) assert.match(name, /\.segment$|^end$/);
  assert.equal(await findLogDirectory(disk, dataDir), `${dataDir}/records`);
  await readsAll(dataDir, 6);
});

test("openLogDirectory() resumes an interrupted rename", async (t) => {
  for (const renamed of [0, 1, 2, 3]) {
    const dataDir = await oldData(t);
    const directory = await openLogDirectory(disk, dataDir);
    const names = await readdir(directory);
    for (const name of names.slice(renamed)) await renameBack(`${directory}/${name}`);
    await readsAll(dataDir);
  }
});

test("a log directory on another disk is renamed, or stays where it is", async (t) => {
  const linked = await oldData(t);
  const elsewhere = await mkdtemp(join(tmpdir(), "cronosdb-log-"));
  t.after(() => rm(elsewhere, { recursive: true }));
  await rename(`${linked}/log`, `${elsewhere}/log`);
  await symlink(`${elsewhere}/log`, `${linked}/log`);
  await readsAll(linked);
  assert.equal((await readdir(`${elsewhere}/log`)).length, 4);

  const mounted = await oldData(t);
  const mountedDisk = new RealDisk();
  t.mock.method(mountedDisk, "rename", async (from: string, to: string) => {
    if (from === `${mounted}/log`) throw Object.assign(new Error("EBUSY"), { code: "EBUSY" });
    await rename(from, to);
  });
  assert.equal(await openLogDirectory(mountedDisk, mounted), `${mounted}/log`);
  const names = await readdir(`${mounted}/log`);
  assert.ok(
    names.every((name) => !name.endsWith(".log")),
    names.join(),
  );
});

test("an empty log that an older version left after a failed start is ignored", async (t) => {
  const dataDir = await oldData(t);
  await readsAll(dataDir);
  const empty = await open(`${dataDir}/log`);
  await empty.close();
  for (const name of await readdir(`${dataDir}/log`)) await renameBack(`${dataDir}/log/${name}`);
  await readsAll(dataDir, 6);
  // If the directory could not be renamed, the empty legacy segment sits among the real ones.
  const [name = ""] = await readdir(`${dataDir}/log`);
  await rename(`${dataDir}/log/${name}`, `${dataDir}/records/${name}`);
  await readsAll(dataDir, 7);
  assert.ok(!(await readdir(`${dataDir}/records`)).includes(name));
});

test("openLogDirectory() refuses two logs, and ignores an empty directory", async (t) => {
  const dataDir = await oldData(t);
  await mkdir(`${dataDir}/records`);
  await readsAll(dataDir);
  const restored = await oldData(t);
  await rename(`${restored}/log`, `${dataDir}/log`);
  await assert.rejects(openLogDirectory(disk, dataDir), hasCode("CORRUPTION"));
  await rename(`${dataDir}/log/0000000000000001.log`, `${dataDir}/records/0000000000000001.log`);
  await rm(`${dataDir}/log`, { recursive: true });
  await assert.rejects(openLogDirectory(disk, dataDir), hasCode("CORRUPTION"));
});
