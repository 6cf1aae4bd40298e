import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { backupWorld, momentBetweenWrites } from "../../../../test/support/backed-up-database.ts";

const anotherServer = /Another server has written to memory:\/\/test.*restore it again/;

test("a restored database continues at once, and the old one is fenced, also later", async (t) => {
  const { run, start, restore, restoredValue, generations } = backupWorld(t);
  const old = await start("old");
  await old.synced();
  await restore("new");
  const successor = await start("new");
  await successor.db.keys.set("k", "new");
  await run(async () => new Set(await generations()).size === 2);
  await old.db.keys.set("k", "old");
  assert.match(await run(() => old.backup.status.failure), anotherServer);
  await old.kill();
  const returned = await start("old");
  assert.match(await run(() => returned.backup.status.failure), anotherServer);
  await returned.kill();
  await returned.backup.finish();
  assert.equal(await restoredValue(), "new");
});

test("a copy that was restored beside a working server is fenced", async (t) => {
  const { run, start, restore, restoredValue } = backupWorld(t);
  const production = await start("production");
  await production.synced();
  await restore("staging");
  await production.db.keys.set("k", "production");
  await production.synced();
  const staging = await start("staging");
  await staging.db.keys.set("k", "staging");
  assert.match(await run(() => staging.backup.status.failure), anotherServer);
  await production.synced();
  assert.equal(await restoredValue(), "production");
});

test("of two copies of a directory, only one keeps writing", async (t) => {
  const { folder, run, start, restoredValue } = backupWorld(t);
  const first = await start("a");
  await first.synced();
  await first.kill();
  cpSync(join(folder, "a"), join(folder, "b"), { recursive: true });
  const copies = { a: await start("a"), b: await start("b") };
  await Promise.all([copies.a.synced(), copies.b.synced()]);
  for (const [name, { db }] of Object.entries(copies)) await db.keys.set("k", name);
  await run(() => copies.a.backup.status.failure ?? copies.b.backup.status.failure);
  const winner = copies.a.backup.status.failure === undefined ? "a" : "b";
  await copies[winner].db.keys.set("k", `${winner} again`);
  await copies[winner].synced();
  assert.equal(await restoredValue(), `${winner} again`);
});

test("an empty database does not bury the backups of another", async (t) => {
  const { run, start, generations } = backupWorld(t);
  const lost = await start("lost");
  await lost.synced();
  await lost.kill();
  const empty = await start("empty", { keep: () => 1 });
  assert.match(await run(() => empty.backup.status.failure), /of another database: .* an empty/);
  await empty.kill();
  await empty.backup.finish();
  assert.deepEqual(await generations(), [1]);
});

test("after a restore to an earlier time, both histories can be restored", async (t) => {
  const { clock, run, start, restore, restoredValue, generations } = backupWorld(t);
  const old = await start("old");
  await old.synced();
  const moments: number[] = [];
  for (const value of ["1", "2", "mistake"]) {
    await old.db.keys.set("k", value);
    moments.push(await momentBetweenWrites());
  }
  await old.synced();
  await old.kill();
  await restore("new", { at: moments[0] ?? 0 });
  clock.step(Date.now() - clock.now());
  const successor = await start("new");
  await run(async () => new Set(await generations()).size === 2);
  await successor.db.keys.set("k", "corrected");
  await successor.synced();
  assert.equal(await restoredValue(), "corrected");
  assert.equal(await restoredValue({ at: moments[1] ?? 0 }), "2");
});

test("an emptied store gets a full backup with the next write", async (t) => {
  const { store, start, restoredValue } = backupWorld(t);
  const a = await start("a");
  await a.synced();
  store.objects.clear();
  await a.db.keys.set("k", "1");
  await a.synced();
  assert.equal(await restoredValue(), "1");
});

test("a new key, and a damaged newest entry, begin a generation", async (t) => {
  const { store, start, restoredValue } = backupWorld(t);
  const key = "a key of enough characters";
  for (const value of ["plain", "encrypted", "after damage"]) {
    if (value === "after damage") [...store.objects.values()].at(-1)?.fill(0, 20, 30);
    const options = value === "plain" ? {} : { key };
    const a = await start("a", options);
    await a.db.keys.set("k", value);
    await a.synced();
    await a.kill();
    assert.equal(await restoredValue(options), value);
  }
});

test("a start without the key sends no plain text after encrypted backups", async (t) => {
  const { run, start, restoredValue, generations } = backupWorld(t);
  const key = "a key of enough characters";
  const first = await start("a", { key });
  await first.synced();
  await first.kill();
  const keyless = await start("a");
  await keyless.db.keys.set("k", "1");
  assert.match(await run(() => keyless.backup.status.failure), /are encrypted: give the/);
  await keyless.kill();
  await keyless.backup.finish();
  assert.deepEqual(await generations(), [1]);
  await (await start("a", { key })).synced();
  assert.equal(await restoredValue({ key }), "1");
});
