import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { backupWorld, momentBetweenWrites } from "../../../../test/support/backed-up-database.ts";
import { must } from "../../../base/assert.ts";
import { entryName } from "./archive-entry.ts";

/** Makes a full backup, and an increment for each of the values 1, 2 and 3. */
async function withIncrements(t: TestContext, options: { key?: string } = {}) {
  const world = backupWorld(t);
  const a = await world.start("a", options);
  await a.synced();
  // A round in flight could end in the millisecond of a write, which the advice then excludes.
  await a.backup.stop();
  const moments: number[] = [];
  for (const value of ["1", "2", "3"]) {
    await a.db.keys.set("k", `secret ${value}`);
    moments.push(await momentBetweenWrites());
    await a.backup.finish();
  }
  await a.kill();
  return { ...world, moments };
}

test("restoreArchive() restores a point in time, and names the range that it has", async (t) => {
  const { restore, restoredValue, moments } = await withIncrements(t);
  assert.equal(await restoredValue({ at: must(moments[1]) }), "secret 2");
  await assert.rejects(restore("r", { at: 1000 }), {
    code: "OUT_OF_RANGE",
    message: /1970-01-01T00:00:01.000Z: the intact backups cover 20\S+ to 20\S+$/,
  });
});

const damages: Record<string, [(objects: Map<string, Buffer>) => unknown, RegExp]> = {
  "a gap": [(objects) => objects.delete(entryName(3)), /000003 is missing/],
  "changed bytes": [(objects) => objects.get(entryName(3))?.fill(0, 50, 60), /checksum is wrong/],
  "a cut object": [
    (objects) => objects.set(entryName(3), must(objects.get(entryName(3))).subarray(0, 100)),
    /checksum is wrong/,
  ],
  "a misplaced object": [
    (objects) => objects.set(entryName(3), must(objects.get(entryName(2)))),
    /that of another object/,
  ],
};

test("restoreArchive() fails at damage, leaves nothing, and names an intact time", async (t) => {
  const { folder, store, restore, restoredValue } = await withIncrements(t);
  const intact = must(store.objects.get(entryName(3)));
  for (const [name, [damage, expected]] of Object.entries(damages)) {
    store.objects.set(entryName(3), Buffer.from(intact));
    damage(store.objects);
    const { code, message } = await restore("r").then(() => assert.fail(name), Object);
    assert.deepEqual([code, existsSync(join(folder, "r"))], ["CORRUPTION", false]);
    assert.match(message, expected);
    const at = Date.parse(must(/use --at (\S+)$/.exec(message)?.[1]));
    assert.equal(await restoredValue({ at }), "secret 1");
  }
});

test("restoreArchive() names an intact time if the newest entry is damaged", async (t) => {
  const { store, restore, restoredValue } = await withIncrements(t);
  store.objects.set(entryName(4), Buffer.alloc(0));
  const { message } = await restore("r").then(() => assert.fail("It was restored"), Object);
  const at = Date.parse(must(/000004 is damaged.*use --at (\S+)$/.exec(message)?.[1]));
  assert.equal(await restoredValue({ at }), "secret 2");
});

test("restoreArchive() needs the key of an encrypted backup", async (t) => {
  const key = "a key of enough characters";
  const { store, restore, restoredValue } = await withIncrements(t, { key });
  assert.ok([...store.objects.values()].every((bytes) => !bytes.includes("secret")));
  await assert.rejects(restore("r"), /is encrypted: give its backup key/);
  await assert.rejects(restore("r", { key: `${key}!` }), /encrypted with another backup key/);
  assert.equal(await restoredValue({ key }), "secret 3");
});

test("restoreArchive() distinguishes an empty store from an outage", async (t) => {
  const { store, restore } = backupWorld(t);
  assert.equal(await restore("r"), undefined);
  store.fault = () => "refused";
  await assert.rejects(restore("r"), { code: "UNAVAILABLE" });
});
