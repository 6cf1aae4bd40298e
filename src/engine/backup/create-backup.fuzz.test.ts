/** Checks that a backup taken during writes to all models captures a single point in time. */
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { RealClock } from "../../ports/real-clock.ts";
import { RealDisk } from "../../ports/real-disk.ts";
import { RealRandom } from "../../ports/real-random.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { initialUserState } from "../auth/access.ts";
import type { Engine } from "../engine.ts";
import { open } from "../open/open.ts";
import { createBackup } from "./create-backup.ts";
import { restoreBackup } from "./restore-backup.ts";

const parts = { disk: new RealDisk(), clock: new RealClock(), random: new RealRandom() };
/** The sizes are small, so that flushes, merges and trims happen during the backup. */
const settings = {
  memtableBytes: 500_000,
  segmentBytes: 1_000_000,
  seriesHeadBytes: 100_000,
  fsyncMode: "periodic",
} as const;
const names = 200;

/** One transaction, which changes the same name in every model. */
interface Step {
  readonly name: string;
  /** The new value, or undefined to delete the name. */
  readonly value: string | undefined;
}

async function write(db: Engine, at: number, { name, value }: Step): Promise<void> {
  await db.users.update(`user${at}`, () => initialUserState);
  await db.transact((tx) => {
    tx.keys().set("steps", String(at + 1));
    tx.bucket("documents").deleteMany({ name });
    if (value === undefined) tx.keys().delete(name);
    else {
      tx.keys().set(name, value);
      tx.bucket("documents").insert({ name, value });
    }
    tx.events.publish({ topic: "t", id: `${at}`, at: tx.now + 1e9, payload: name });
    tx.series("s").write(`m,name=${name} step=${at} ${at + 1}`);
  });
}

/** Asserts that the database has the state that the given number of steps produces. */
async function compare(db: Engine, steps: readonly Step[]): Promise<number> {
  const count = Number(String(await db.keys.get("steps")));
  const expected = new Map<string, string>();
  for (const { name, value } of steps.slice(0, count)) {
    if (value === undefined) expected.delete(name);
    else expected.set(name, value);
  }
  const documents = new Map<string, string>();
  for await (const { name, value } of db.bucket<Step>("documents").find()) {
    documents.set(name, value ?? "");
  }
  assert.deepEqual(new Map([...documents].sort()), new Map([...expected].sort()));
  for (let n = 0; n < names; n++) {
    const value = await db.keys.get(`n${n}`);
    assert.equal(value && String(value), expected.get(`n${n}`));
  }
  assert.equal((await db.stats()).eventsPending, count);
  const [series] = await db.series("s").query("SELECT count(step), sum(step) FROM m");
  const sum = (count * (count - 1)) / 2;
  assert.deepEqual([series?.rows[0]?.["count"], series?.rows[0]?.["sum"]], [count, sum]);
  const users = db.users.all.filter(({ name }) => name.startsWith("user")).length;
  assert.ok(users === count || users === count + 1, `${users} users after ${count} steps`);
  return count;
}

test("createBackup() captures one point in time across all models during writes", async (t) => {
  const seed = Number(process.env["SEED"] ?? new RealRandom().below(2 ** 32));
  t.diagnostic(`SEED=${seed}`);
  const random = new SeededRandom(seed);
  const parent = await mkdtemp(join(tmpdir(), "cronosdb-backup-"));
  t.after(() => rm(parent, { recursive: true }));
  const db = await open(`${parent}/data`, { settings });
  await db.series("s").createDatabase();
  const steps: Step[] = [];
  const step = async (): Promise<void> => {
    const value = random.below(4) === 0 ? undefined : "v".repeat(random.below(20_000));
    const next = { name: `n${random.below(names)}`, value };
    await write(db, steps.push(next) - 1, next);
  };
  for (let left = 60 + random.below(60); left > 0; left--) await step();
  const before = steps.length;
  const run = { isDone: false };
  const copying = createBackup(`${parent}/data`, parts)
    .then((chunks) => restoreBackup([{ name: "it", chunks }], { to: `${parent}/copy` }, parts))
    .finally(() => (run.isDone = true));
  while (!run.isDone) await step();
  await copying;
  await db.close();
  const restored = await open(`${parent}/copy`, { settings });
  const count = await compare(restored, steps);
  assert.ok(count >= before, `${before} steps were answered, ${count} are there`);
  await write(restored, count, { name: "n0", value: "new" });
  await restored.close();
});
