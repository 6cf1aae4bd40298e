import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { backupWorld } from "../../../../test/support/backed-up-database.ts";
import { CronosError } from "../../../base/errors.ts";
import { RealDisk } from "../../../ports/real-disk.ts";
import { entryName } from "./archive-entry.ts";
import { INCREMENT_BYTES_MIN, INSPECTION_MS } from "./continuous-backup.ts";

const DAY_MS = 86_400_000;
const MB = 1024 * 1024;

type Running = Awaited<ReturnType<ReturnType<typeof backupWorld>["start"]>>;

async function write({ db, synced }: Running, value: string): Promise<void> {
  await db.keys.set("k", value);
  await synced();
}

test("increments follow a full backup, and an idle database sends nothing", async (t) => {
  const { store, clock, start, restoredValue, generations } = backupWorld(t);
  const a = await start("a");
  await a.synced();
  for (const value of ["1", "2"]) await write(a, value);
  assert.deepEqual([await generations(), await restoredValue()], [[1, 1, 1], "2"]);
  const { requests } = store;
  await a.synced();
  assert.equal(store.requests, requests);
  assert.ok(clock.now() > (a.backup.status.generationAt ?? Infinity));
});

test("a restart continues the generation, and finish() sends the last writes", async (t) => {
  const { start, restoredValue, generations } = backupWorld(t);
  const first = await start("a");
  await first.synced();
  // The log must outlast these flushes, and the restart.
  for (let n = 0; n < 3; n++) await first.db.keys.set("k", randomBytes(MB));
  await first.db.admin.compact();
  await first.kill();
  const second = await start("a");
  await second.db.keys.set("k", "last");
  await second.kill();
  await second.backup.finish();
  assert.deepEqual([await generations(), await restoredValue()], [[1, 1], "last"]);
});

test("finish() makes the first backup of a database that was open only briefly", async (t) => {
  const { start, restoredValue } = backupWorld(t);
  const a = await start("a");
  await a.db.keys.set("k", "1");
  await a.kill();
  await a.backup.finish();
  assert.equal(await restoredValue(), "1");
});

test("a generation begins after a day with writes, and old ones are removed whole", async (t) => {
  const { store, clock, run, start, restoredValue, generations } = backupWorld(t);
  const a = await start("a", { keep: () => 2 });
  await a.db.keys.set("large", randomBytes(3 * MB));
  await a.synced();
  clock.step(DAY_MS);
  await a.synced();
  assert.deepEqual(await generations(), [1]);
  await write(a, "1");
  await run(async () => (await generations()).includes(3));
  clock.step(DAY_MS);
  await write(a, "2");
  await run(async () => !(await generations()).includes(1) && store.namesIn("parts").length === 2);
  assert.deepEqual([await generations(), await restoredValue()], [[3, 3, 5], "2"]);
});

test("a generation begins when the increments outweigh the full backup", async (t) => {
  const { run, start, generations } = backupWorld(t);
  const a = await start("a");
  await a.synced();
  const value = Buffer.alloc(4 * MB);
  for (let bytes = 0; bytes <= INCREMENT_BYTES_MIN; bytes += value.length)
    await a.db.keys.set("k", value);
  await run(async () => new Set(await generations()).size === 2);
});

for (const damage of ["rows", "objects"]) {
  test(`old generations stay if the newest has damaged ${damage}`, async (t) => {
    const { store, clock, run, start, generations } = backupWorld(t);
    const a = await start("a", {
      keep: () => 1,
      readAllRows: async () => {
        if (damage === "rows") throw new CronosError("CORRUPTION", "A row is damaged");
        return true;
      },
    });
    await a.db.keys.set("large", randomBytes(3 * MB));
    await a.synced();
    store.fault = (method, name) => {
      if (damage === "objects" && method === "read" && name.startsWith("parts/"))
        store.objects.get(name)?.fill(0, 100, 200);
      return undefined;
    };
    clock.step(DAY_MS);
    await a.db.keys.set("k", "1");
    assert.match(await run(() => a.backup.status.failure), /is damaged/);
    assert.equal((await generations())[0], 1);
  });
}

test("increments continue while a full backup is uploaded", async (t) => {
  const { store, clock, run, start, restoredValue, generations } = backupWorld(t);
  const a = await start("a");
  await a.db.keys.set("large", randomBytes(3 * MB));
  await a.synced();
  let resume: (() => void) | undefined;
  store.fault = (_, name) =>
    name.includes("-full-") && resume === undefined
      ? new Promise<void>((resolve) => (resume = resolve))
      : undefined;
  clock.step(DAY_MS);
  await a.db.keys.set("k", "before");
  await run(() => resume);
  for (let n = 0; n < 3; n++) await a.db.keys.set("other", randomBytes(MB));
  await write(a, "during");
  await a.db.admin.compact();
  assert.equal(await restoredValue(), "during");
  resume?.();
  await run(async () => new Set(await generations()).size === 2);
  await write(a, "after");
  assert.deepEqual([new Set(await generations()).size, await restoredValue()], [2, "after"]);
  assert.equal(a.backup.status.errors, 0);
});

test("an outage shows the age of the oldest unsent write, also after a restart", async (t) => {
  const { store, clock, run, start, restoredValue, generations } = backupWorld(t);
  const first = await start("a");
  await first.synced();
  store.fault = () => "refused";
  const writtenAt = Date.now();
  await first.db.keys.set("k", "1");
  await run(() => first.backup.status.errors >= 2);
  assert.equal(first.messages.filter((it) => it.includes("The store is down")).length, 1);
  await first.kill();
  const second = await start("a");
  await run(() => second.backup.status.failure);
  assert.ok(Math.abs(clock.now() - second.backup.status.unsentMs - writtenAt) < 5000);
  store.fault = () => undefined;
  await second.synced();
  assert.deepEqual([await generations(), await restoredValue()], [[1, 1], "1"]);
});

test("a generation begins if the log was trimmed during an outage", async (t) => {
  const { store, start, restoredValue } = backupWorld(t);
  const a = await start("a", { holdsLog: false });
  await a.synced();
  store.fault = () => "refused";
  for (let n = 0; n < 4; n++) await a.db.keys.set("k", randomBytes(MB));
  await a.db.keys.set("k", "1");
  await a.db.admin.compact();
  store.fault = () => undefined;
  await a.synced();
  assert.ok(a.messages.some((it) => it.includes("the log lacks the writes")));
  assert.equal(await restoredValue(), "1");
});

test("a full backup ends when it has cost half of the free disk space", async (t) => {
  const { run, start } = backupWorld(t);
  const disk = new RealDisk();
  let freeBytes = 1000;
  t.mock.method(disk, "spaceSync", () => ({ freeBytes: (freeBytes -= 200), totalBytes: 1000 }));
  const a = await start("a", { disk });
  assert.match(await run(() => a.backup.status.failure), /half of the free disk space/);
});

test("a lost object begins a generation, at a start and while the database is idle", async (t) => {
  const { store, clock, run, start, restoredValue } = backupWorld(t);
  const first = await start("a");
  await first.db.keys.set("large", randomBytes(3 * MB));
  for (const value of ["1", "2", "3"]) await write(first, value);
  await first.kill();
  store.objects.delete(entryName(2));
  const { backup, messages } = await start("a");
  const repaired = async (count: number): Promise<void> => {
    await run(() => messages.filter((it) => it.endsWith("work again")).length === count);
    assert.deepEqual([backup.status.errors, await restoredValue()], [count, "3"]);
  };
  await repaired(1);
  assert.match(messages.join(), /000002 is missing or damaged/);
  for (const [index, folder] of ["parts", "backups"].entries()) {
    store.objects.delete(`${folder}/${store.namesIn(folder).at(-1)}`);
    await clock.advance(INSPECTION_MS);
    await repaired(2 + index);
  }
});

test("an inspection of an intact generation writes nothing", async (t) => {
  const { store, clock, run, start, generations } = backupWorld(t);
  const a = await start("a");
  await a.db.keys.set("large", randomBytes(3 * MB));
  for (const value of ["1", "2"]) await write(a, value);
  const before = await generations();
  const { requests } = store;
  await clock.advance(INSPECTION_MS);
  await run(() => store.requests > requests);
  await a.synced();
  assert.deepEqual([a.backup.status.errors, await generations()], [0, before]);
});

test("the status counts a write that waits for the next increment", async (t) => {
  const { clock, start, restoredValue } = backupWorld(t);
  const a = await start("a");
  await a.synced();
  assert.equal((await a.backup.currentStatus()).unsentMs, 0);
  clock.step(INSPECTION_MS);
  await a.db.keys.set("k", "1");
  const { unsentMs } = await a.backup.currentStatus();
  // A round that was still running may have sent the write.
  assert.ok(unsentMs > 0 || (await restoredValue()) === "1");
  await a.synced();
  assert.equal((await a.backup.currentStatus()).unsentMs, 0);
});

test("a program that is open only briefly begins generations and removes old ones", async (t) => {
  const { clock, start, restoredValue, generations } = backupWorld(t);
  for (const day of ["1", "2", "3"]) {
    const a = await start("a", { keep: () => 1 });
    await a.db.keys.set("k", day);
    await a.backup.catchUp();
    await a.kill();
    assert.deepEqual([a.backup.status.generationAt, await restoredValue()], [clock.now(), day]);
    assert.equal(new Set(await generations()).size, 1);
    clock.step(DAY_MS);
  }
});
