import assert from "node:assert/strict";
import { test } from "node:test";
import { CronosError } from "../base/errors.ts";
import { BlockEncoder } from "../engine/backup/backup-blocks.ts";
import { positionOfNewLog } from "../log/segments/open-segments.ts";
import { SeededRandom } from "../ports/seeded-random.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { SimulatedDisk } from "../ports/simulated-disk.ts";
import { BackupScheduler } from "./backup-scheduler.ts";

const hour = 3_600_000;
const database = { databaseId: () => "a1", readAllRows: async () => true };
const quiet = { info: () => {}, warn: () => {} };

async function* backup(): AsyncGenerator<Uint8Array, void> {
  const encoder = new BlockEncoder();
  yield encoder.head();
  yield* encoder.encode({ kind: "log", before: positionOfNewLog, needed: 0 });
  yield* encoder.encode({ kind: "end", last: positionOfNewLog, time: 0 });
}

test("BackupScheduler makes a backup each interval, keeps the newest, and reports failures", async () => {
  const disk = new SimulatedDisk(new SeededRandom(1));
  const clock = new SimulatedClock(Date.UTC(2026, 0, 1));
  const errors: string[] = [];
  const log = { ...quiet, error: (_: object, text: string) => void errors.push(text) };
  const state = { isBroken: false };
  const create = async () => {
    if (state.isBroken) throw new Error("no cable");
    return backup();
  };
  const schedule = { directory: "backups", intervalMs: hour, keep: 2 };
  const start = (): BackupScheduler => {
    const backups = new BackupScheduler(schedule, { disk, clock, log, create, ...database });
    backups.start();
    return backups;
  };
  const pass = async (ms: number): Promise<void> => {
    await clock.advance(ms);
    for (let turns = 0; turns < 100; turns++) await new Promise((done) => setImmediate(done));
  };
  const name = (time: string): string => `cronosdb-2026-01-01T${time}Z-a1.backup`;

  const first = start();
  await pass(0);
  await pass(1);
  assert.deepEqual(await disk.list("backups"), [name("00-00-00")]);
  for (let hours = 0; hours < 3; hours++) await pass(hour);
  assert.deepEqual(await disk.list("backups"), [name("02-00-00"), name("03-00-00")]);
  assert.equal(first.counts.lastSuccess, Date.UTC(2026, 0, 1, 3));
  await first.stop();

  // A killed server left a partial file. The next start continues the schedule.
  const part = await disk.open(`backups/${name("03-30-00")}.part`, { mode: "write" });
  await part.close();
  await pass(hour / 2);
  const second = start();
  await pass(1);
  assert.equal(second.counts.lastSuccess, Date.UTC(2026, 0, 1, 3));
  state.isBroken = true;
  await pass(hour / 2);
  assert.deepEqual(errors, ["Backup failed: no cable"]);
  assert.deepEqual([second.counts.errors, second.counts.failure], [1, "no cable"]);
  state.isBroken = false;
  await pass(5 * 60_000);
  assert.equal(second.counts.failure, undefined);
  assert.deepEqual(await disk.list("backups"), [name("03-00-00"), name("04-05-00")]);
  await second.stop();
  await pass(2 * hour);
  assert.equal((await disk.list("backups")).length, 2);
});

test("BackupScheduler.change() switches or disables the schedule", async () => {
  const disk = new SimulatedDisk(new SeededRandom(1));
  const clock = new SimulatedClock(Date.UTC(2026, 0, 1));
  const log = { ...quiet, error: (_: object, text: string) => assert.fail(text) };
  const pass = async (ms: number): Promise<void> => {
    for (const step of [0, ms]) {
      await clock.advance(step);
      for (let turns = 0; turns < 100; turns++) await new Promise((done) => setImmediate(done));
    }
  };
  const counts = async () => [(await disk.list("a")).length, (await disk.list("b")).length];
  const schedule = { directory: "a", intervalMs: hour, keep: 9 };
  const create = async () => backup();
  const backups = new BackupScheduler(schedule, { disk, clock, log, create, ...database });
  backups.start();
  await pass(1);
  backups.change({ ...schedule, directory: "never" });
  backups.change({ ...schedule, directory: "b", intervalMs: 3 * hour });
  await pass(1);
  await pass(2 * hour);
  assert.deepEqual(await counts(), [1, 1]);
  await pass(hour);
  assert.deepEqual(await counts(), [1, 2]);
  backups.change(undefined);
  await pass(9 * hour);
  assert.deepEqual(await counts(), [1, 2]);
  assert.equal(backups.counts.lastSuccess, undefined);
  await backups.stop();
});

test("BackupScheduler counts and removes only its database's backups that are dated in the past", async () => {
  const disk = new SimulatedDisk(new SeededRandom(1));
  const clock = new SimulatedClock(Date.UTC(2026, 0, 1));
  const lines: string[] = [];
  const tell = (details: object, text: string) => {
    lines.push(`${text.slice(0, 27)}: ${Object.values(details).join(" ")}`);
  };
  const others = [
    "cronosdb-2025-12-31T23-58-00Z.backup",
    "cronosdb-2025-12-31T23-59-00Z-b2.backup",
    "cronosdb-2025-12-31T23-59-30Z-b2.backup.part",
    "cronosdb-2027-06-01T00-00-00Z-a1.backup",
  ];
  const old = "cronosdb-2025-12-30T00-00-00Z-a1.backup";
  await disk.makeDirectory("b");
  for (const name of [old, ...others]) {
    await (await disk.open(`b/${name}`, { mode: "write" })).close();
  }
  // A node of a new cluster does not know the id at once.
  const ids = [undefined, "a1"];
  const log = { info: tell, warn: tell, error: tell };
  const own = { ...database, databaseId: () => ids.shift() };
  const parts = { disk, clock, log, create: async () => backup(), ...own };
  const backups = new BackupScheduler({ directory: "b", intervalMs: hour, keep: 1 }, parts);
  backups.start();
  for (const ms of [1000, 1]) {
    await clock.advance(ms);
    for (let turns = 0; turns < 100; turns++) await new Promise((done) => setImmediate(done));
  }
  await backups.stop();
  const made = "cronosdb-2026-01-01T00-00-01Z-a1.backup";
  assert.deepEqual(await disk.list("b"), [...others, made].sort());
  assert.deepEqual(lines, [
    "Backups of another database: b 3",
    `Backup made: b/${made} 0`,
    `Old backup removed: b/${old}`,
  ]);
});

test("BackupScheduler keeps all older backups while rows are damaged, and reports that", async () => {
  const disk = new SimulatedDisk(new SeededRandom(1));
  const clock = new SimulatedClock(Date.UTC(2026, 0, 1));
  const state = { isDamaged: false };
  const readAllRows = async (): Promise<boolean> => {
    if (state.isDamaged) throw new CronosError("CORRUPTION", "Key k is damaged");
    return true;
  };
  const parts = { disk, clock, log: { ...quiet, error: () => {} }, create: async () => backup() };
  const schedule = { directory: "backups", intervalMs: hour, keep: 1 };
  const backups = new BackupScheduler(schedule, { ...parts, ...database, readAllRows });
  const filesAfter = async (ms: number): Promise<number> => {
    await clock.advance(ms);
    for (let turns = 0; turns < 100; turns++) await new Promise((done) => setImmediate(done));
    return (await disk.list("backups")).length;
  };
  backups.start();
  await filesAfter(0);
  assert.deepEqual([await filesAfter(1), await filesAfter(hour)], [1, 1]);
  state.isDamaged = true;
  assert.deepEqual([await filesAfter(hour), await filesAfter(hour)], [2, 3]);
  assert.match(backups.counts.failure ?? "", /older ones are kept: Key k is damaged/);
  state.isDamaged = false;
  assert.deepEqual([await filesAfter(hour), backups.counts.failure], [1, undefined]);
  await backups.stop();
});
