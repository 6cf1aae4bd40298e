/** Tests handlers that take real time while a simulated clock advances by a whole day. */
import assert from "node:assert/strict";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { hasCode } from "../support/test-shard.ts";
import { open } from "../../src/index.ts";
import type { MemoryDatabase } from "../../src/index.ts";

const hour = 3_600_000;

async function directoryFor(context: TestContext): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-clock-"));
  context.after(() => rm(directory, { recursive: true }));
  return directory;
}

/** Work that takes real time but no simulated time. */
async function readFiles(): Promise<void> {
  for (let times = 0; times < 50; times++) await readFile(import.meta.filename);
}

async function checkHandlers(db: MemoryDatabase): Promise<void> {
  const start = db.clock.now();
  const handled: string[] = [];
  db.events.work({ topic: "t", timeoutMs: 30_000, concurrency: 2 }, async ({ id, attempt }) => {
    await readFiles();
    handled.push(`${id} ${(db.clock.now() - start) / hour} ${attempt}`);
  });
  for (const at of [3, 1, 24, 1.5]) {
    await db.events.publish({ topic: "t", id: `at ${at}`, at: start + at * hour, payload: "p" });
  }
  await db.clock.advance(25 * hour, { patienceMs: 600_000 });
  assert.deepEqual(handled, ["at 1 1 1", "at 1.5 1.5 1", "at 3 3 1", "at 24 24 1"]);
  assert.equal(db.clock.now(), start + 25 * hour);
}

test("advance() waits for running handlers, so each event is handled at its due time", async () => {
  const db = await open(":memory:");
  await checkHandlers(db);
  await db.close();
});

test("an on-disk database can use a simulated clock, which never goes back", async (t) => {
  const directory = await directoryFor(t);
  const db = await open(directory, { clock: "simulated" });
  await checkHandlers(db);
  const end = db.clock.now();
  await db.keys.set("k", "v");
  await db.close();
  const again = await open(directory, { clock: "simulated" });
  assert.equal(again.clock.now(), end);
  await again.close();
});

test("a simulated clock continues after reopening, also without a write", async (t) => {
  const directory = await directoryFor(t);
  let db = await open(directory, { clock: "simulated" });
  t.after(() => db.close());
  const reopen = async (): Promise<void> => {
    await db.close();
    db = await open(directory, { clock: "simulated" });
  };
  await db.series("db").createDatabase();
  const end = db.clock.now() + 2 * hour;
  for (let times = 0; times < 2; times++) {
    await db.clock.advance(hour);
    await reopen();
  }
  assert.equal(db.clock.now(), end);
  await db.series("db").write("m v=1");
  await reopen();
  await db.series("db").write("m v=1");
  const [result] = await db.series("db").query("SELECT v FROM m WHERE time <= now()");
  assert.equal(result?.rows.length, 2);
});

test("advance() resolves when all events that fell due are handled, however many", async () => {
  const db = await open(":memory:");
  const handled = new Set<string>();
  db.events.work({ topic: "t" }, ({ id }) => void handled.add(id));
  const start = db.clock.now();
  await Promise.all(
    Array.from({ length: 2_000 }, (_, n) => {
      return db.events.publish({ topic: "t", id: `e${n}`, at: start + hour, payload: "p" });
    }),
  );
  await db.clock.advance(hour);
  assert.equal(handled.size, 2_000);
  await db.close();
});

test("advance() does not wait for handlers that wait for the clock or never finish", async () => {
  const db = await open(":memory:");
  const order: string[] = [];
  db.events.work({ topic: "clock" }, async () => {
    await readFiles();
    await new Promise<void>((resolve) => db.clock.after(hour, resolve));
    await readFiles();
    order.push("an hour");
    await db.clock.advance(hour);
    order.push("another hour");
  });
  const onFailure = (): void => void order.push("late");
  db.events.work({ topic: "never", timeoutMs: 2 * hour, onFailure }, () => new Promise(() => {}));
  await db.events.publish({ topic: "clock", id: "a", at: 1, payload: "p" });
  await db.clock.advance(hour, { patienceMs: 600_000 });
  assert.deepEqual(order, ["an hour"]);
  await db.clock.advance(0, { patienceMs: 600_000 });
  await db.events.configureTopic("never", { maxAttempts: 1 });
  await db.events.publish({ topic: "never", id: "b", at: 1, payload: "p" });
  await db.clock.advance(2 * hour, { patienceMs: 20 });
  assert.deepEqual(order, ["an hour", "another hour", "late"]);
  await db.close();
});

test("a database in real time has a clock that cannot be moved", async () => {
  const db = await open(":memory:", { clock: "real" });
  const before = Date.now();
  const start = db.clock.now();
  assert.ok(before <= start && start <= Date.now());
  db.clock.after(600_000, () => {}).cancel();
  // Nothing else keeps the process alive meanwhile.
  await new Promise<void>((resolve) => db.clock.after(5, resolve));
  assert.ok(db.clock.now() - start >= 4);
  assert.throws(() => Reflect.apply(db.clock.after, db.clock, [5]), hasCode("INVALID_ARGUMENT"));
  const moved: Promise<void> = Reflect.apply(Reflect.get(db.clock, "advance"), db.clock, [1]);
  await assert.rejects(moved, hasCode("INVALID_ARGUMENT"));
  await db.close();
  await assert.rejects(open(":memory:", JSON.parse('{"clock": "slow"}')), /one of real, simulated/);
});
