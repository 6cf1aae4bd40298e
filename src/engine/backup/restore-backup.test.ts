import assert from "node:assert/strict";
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { hasCode } from "../../../test/support/test-shard.ts";
import { epoch } from "../../base/ids.ts";
import { nodeStateFile } from "../../cluster/node-file.ts";
import type { LogPosition } from "../../log/segments/segment-format.ts";
import type { DiskFile, OpenOptions } from "../../ports/disk.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { RealDisk } from "../../ports/real-disk.ts";
import { RealRandom } from "../../ports/real-random.ts";
import { open } from "../open/open.ts";
import { createBackup } from "./create-backup.ts";
import { readBackup } from "./read-backup.ts";
import { restoreBackup, formatIsoTime } from "./restore-backup.ts";
import { saveBackup } from "./save-backup.ts";

interface NamedFile {
  readonly name: string;
  readonly bytes: Buffer;
}

const empty = (path: string) => rm(path, { recursive: true });
const parts = { disk: new RealDisk(), clock: new RealClock(), random: new RealRandom(), empty };

async function directory(context: TestContext): Promise<string> {
  const parent = await mkdtemp(join(tmpdir(), "cronosdb-restore-"));
  context.after(() => rm(parent, { recursive: true }));
  return parent;
}

async function collected(chunks: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const all: Uint8Array[] = [];
  for await (const chunk of chunks) all.push(Buffer.from(chunk));
  return Buffer.concat(all);
}

async function* once(bytes: Uint8Array): AsyncGenerator<Uint8Array, void> {
  yield bytes;
}

test("restoreBackup() writes a database that opens, or leaves nothing", async (t) => {
  const parent = await directory(t);
  const db = await open(`${parent}/data`);
  await db.keys.set("a", "b");
  const bytes = await collected(await createBackup(`${parent}/data`, parts));
  await db.close();
  const restore = (given: Buffer, to: string) => {
    return restoreBackup([{ name: "x", chunks: once(given) }], { to: `${parent}/${to}` }, parts);
  };
  const cut = bytes.subarray(0, bytes.length - 1);
  await assert.rejects(restore(cut, "copy"), hasCode("CORRUPTION"));
  assert.deepEqual(await readdir(parent), ["data"]);
  const summary = await restore(bytes, "copy");
  assert.deepEqual(await readBackup({ name: "x", chunks: once(bytes) }), summary);
  assert.deepEqual(await readdir(`${parent}/copy`), ["records", "store"]);
  await assert.rejects(restore(bytes, "copy"), hasCode("ALREADY_EXISTS"));
  await writeFile(`${parent}/file`, "");
  await assert.rejects(restore(bytes, "file"), { code: "ALREADY_EXISTS", message: /is a file/ });
  // Nothing was flushed, so both the log and the restorable range start at the database's creation.
  const early = { to: `${parent}/early`, at: Date.UTC(2020, 0, 1) };
  const restoring = restoreBackup([{ name: "x", chunks: once(bytes) }], early, parts);
  await assert.rejects(restoring, /the backups cover 20/);
  const restored = await open(`${parent}/copy`);
  assert.equal(String(await restored.keys.get("a")), "b");
  await restored.close();
});

test("restoreBackup() restores any point in time that a backup and its increments cover", async (t) => {
  const parent = await directory(t);
  const settings = { logKeptBytes: 100_000_000 };
  const db = await open(`${parent}/data`, { clock: "simulated", settings });
  const { clock } = db;
  const start = clock.now();
  const files: NamedFile[] = [];
  const copy = async (since?: LogPosition): Promise<LogPosition> => {
    const bytes = await collected(await createBackup(`${parent}/data`, { ...parts, clock }, since));
    files.push({ name: `f${files.length}`, bytes });
    return (await readBackup({ name: "x", chunks: once(bytes) })).last;
  };
  const step = async (value: string): Promise<void> => {
    await clock.advance(1000);
    await db.keys.set("a", value);
    await db.bucket("b").insert({ value });
    // Increments depend on the log, not on the flushed data.
    await db.admin.compact();
  };
  await step("1");
  const first = await copy();
  await step("2");
  await step("3");
  const second = await copy(first);
  await step("4");
  await copy(second);
  await db.close();
  const other = { ...second, chain: second.chain ^ 1 };
  await assert.rejects(copy(other), /is of another database/);
  await assert.rejects(copy({ ...second, index: second.index + 100 }), /is of another database/);

  const restore = async (names: string, at?: number) => {
    const to = `${parent}/copy`;
    const given = Array.from(names, (n) => files[Number(n)] as NamedFile);
    const backups = given.map(({ name, bytes }) => ({ name, chunks: once(bytes) }));
    await restoreBackup(backups, { to, at }, parts);
    const restored = await open(to);
    const count = await restored.bucket("b").countDocuments();
    const value = String(await restored.keys.get("a"));
    await restored.close();
    await rm(to, { recursive: true });
    return [value, count];
  };
  assert.deepEqual(await restore("0"), ["1", 1]);
  assert.deepEqual(await restore("01"), ["3", 3]);
  assert.deepEqual(await restore("012"), ["4", 4]);
  assert.deepEqual(await restore("012", start + 2999), ["2", 2]);
  assert.deepEqual(await restore("012", start + 3000), ["3", 3]);
  const range = `${formatIsoTime(start + 1000)} to ${formatIsoTime(start + 4000)}`;
  for (const at of [start + 999, start + 4001]) {
    await assert.rejects(restore("012", at), new RegExp(`the backups cover ${range}`));
  }
  await assert.rejects(restore("1"), /list earlier backups first/);
  await assert.rejects(restore("02"), /f2 continues after record \d+, but f0 ends with \d+/);
  await assert.rejects(restore("00"), /is a full backup/);
});

test("the remains of an interrupted restore are recognized", async (t) => {
  const parent = await directory(t);
  const db = await open(`${parent}/data`);
  await db.admin.compact();
  const bytes = await collected(await createBackup(`${parent}/data`, parts));
  await db.close();
  const { empty: _, ...leaving } = parts;
  for (const end of [20, bytes.length >> 1, bytes.length - 1]) {
    const to = `${parent}/${end}`;
    const restore = () => {
      return restoreBackup([{ name: "x", chunks: once(bytes.subarray(0, end)) }], { to }, leaving);
    };
    await assert.rejects(restore(), hasCode("CORRUPTION"));
    await assert.rejects(open(to), /restore or backup that was not finished/);
    await assert.rejects(restore(), /restore or backup that was not finished/);
  }
});

test("createBackup() rejects a directory without a database, and a running node", async (t) => {
  const parent = await directory(t);
  await mkdir(`${parent}/notes`);
  await writeFile(`${parent}/notes/mine`, "");
  await assert.rejects(createBackup(`${parent}/notes`, parts), hasCode("NOT_FOUND"));
  await nodeStateFile(parts.disk, `${parent}/notes`).write({ log: "x" });
  await assert.rejects(createBackup(`${parent}/notes`, parts), /Use the HTTP address/);
});

test("createBackup() copies a node that was stopped", async (t) => {
  const parent = await directory(t);
  const position = { index: 0, time: 5, epoch: epoch(2), chain: 0 };
  await parts.disk.makeDirectory(`${parent}/node`);
  await nodeStateFile(parts.disk, `${parent}/node`).write({ log: "x", stopped: { position } });
  const chunks = await createBackup(`${parent}/node`, parts);
  const options = { to: `${parent}/copy` };
  const { last } = await restoreBackup([{ name: "x", chunks }], options, parts);
  assert.deepEqual(last, position);
  await (await open(`${parent}/copy`)).close();
});

test("backups and restores are read back: a disk that changes a bit is noticed", async (t) => {
  const parent = await directory(t);
  const db = await open(`${parent}/data`);
  await db.keys.set("a", "b");
  const bytes = await collected(await createBackup(`${parent}/data`, parts));
  await db.close();
  /** Corrupts the file with this suffix just before it is read. */
  const faulty = (ending: string): RealDisk => {
    return new (class extends RealDisk {
      override async open(path: string, options: OpenOptions): Promise<DiskFile> {
        if (options.mode === "read" && path.endsWith(ending)) {
          const content = await readFile(path);
          await writeFile(
            path,
            content.map((byte, at) => (at === 20 ? byte ^ 1 : byte)),
          );
        }
        return super.open(path, options);
      }
    })();
  };
  const place = { directory: parent, name: "b", partName: "b.part" };
  await assert.rejects(saveBackup(once(bytes), place, faulty(".part")), hasCode("CORRUPTION"));
  for (const ending of ["base.mdb", ".segment"]) {
    const backups = [{ name: "x", chunks: once(bytes) }];
    const own = { disk: faulty(ending) };
    const restoring = restoreBackup(backups, { to: `${parent}/copy` }, { ...parts, ...own });
    await assert.rejects(restoring, /reads back differently than it was written/);
  }
  assert.deepEqual(await readdir(parent), ["data"]);
});
