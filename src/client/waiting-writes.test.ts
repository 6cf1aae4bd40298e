/** Tests that a client's later calls follow a write that waits for the log. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { memoryEngine } from "../../test/support/memory-engine.ts";
import { until } from "../../test/support/until.ts";
import { withCallOrder } from "../engine/library/ordered-database.ts";
import type { Clock } from "../ports/clock.ts";
import { RealClock } from "../ports/real-clock.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { createLibraryDatabase } from "../jobs/with-jobs.ts";
import { listenGrpc } from "../protocols/grpc/listen.ts";
import { GroupCommit } from "../shard/group-commit.ts";
import { connect } from "./connect.ts";

type Database = ReturnType<typeof createLibraryDatabase>;

const MiB = 2 ** 20;

async function start(t: TestContext, clock: Clock = new RealClock()) {
  const { engine, log } = await memoryEngine(clock);
  const { shard } = engine.shardParts;
  t.after(() => (log.release(), engine.close()));
  const fillLog = (mebibytes = 17): void => {
    log.hold();
    shard.run((tx) => tx.put("backlog", Buffer.alloc(mebibytes * MiB)));
  };
  return { engine, log, shard, fillLog };
}

const cases: Record<string, (db: Database) => Promise<unknown>> = {
  "an exclusive transaction": async (db) => {
    const later = () => db.transact(async (tx) => tx.keys().set("k", "2"), { exclusive: true });
    await Promise.all([db.keys.set("k", "1"), later()]);
    return String(await db.keys.get("k"));
  },
  "a read of a bucket": async (db) => {
    const bucket = db.bucket<{ _id: string; v: string }>("b");
    const calls = [bucket.insertOne({ _id: "k", v: "2" }), bucket.findOne({ _id: "k" })] as const;
    return (await Promise.all(calls))[1]?.v;
  },
  "a write after a call that runs no operation": async (db) => {
    const [none, first] = [db.events.cancel({ topic: "no", ids: ["a"] }), db.keys.set("k", "1")];
    await none.catch(() => {});
    await Promise.all([first, db.keys.set("k", "2")]);
    return String(await db.keys.get("k"));
  },
};

for (const [name, run] of Object.entries(cases)) {
  for (const client of ["embedded", "connected"]) {
    test(`${name} does not overtake a write that waits for the log: ${client}`, async (t) => {
      const { engine, log, shard, fillLog } = await start(t);
      const listener = await listenGrpc({ address: "127.0.0.1:0", clock: new RealClock(), engine });
      const [remote, other] = [await connect(listener.address), await connect(listener.address)];
      t.after(() => Promise.all([remote.close(), other.close()]).then(() => listener.close()));
      fillLog();
      const result = run(client === "embedded" ? createLibraryDatabase(engine) : remote);
      await until(() => shard.lastStorageWait !== undefined);
      // A call that overtakes needs a few round trips to do so.
      for (let trip = 0; trip < 5; trip++) await other.events.listTopics();
      log.release();
      assert.equal(await result, "2");
    });
  }
}

test("a transaction does not commit before a write that an exclusive one has delayed", async (t) => {
  const db = createLibraryDatabase((await start(t)).engine);
  let end: (() => void) | undefined;
  const exclusive = db.transact(
    async (tx) => {
      await tx.keys().set("other", "1");
      await new Promise<void>((resolve) => (end = resolve));
    },
    { exclusive: true },
  );
  await until(() => end !== undefined);
  const calls = [db.keys.set("k", "1"), db.transact(async (tx) => tx.keys().set("k", "2"))];
  await nextTurn();
  end?.();
  await Promise.all([exclusive, ...calls]);
  assert.equal(String(await db.keys.get("k")), "2");
});

test("a transaction reads a write that waits in the queue of cache writers", async (t) => {
  const { engine, shard } = await start(t);
  const db = createLibraryDatabase(engine);
  let admit!: () => void;
  let room: Promise<void> | undefined = new Promise((resolve) => (admit = resolve));
  shard.cacheWriters = { admit: () => room, isCache: () => false, delaysWriters: true };
  const write = db.keys.set("k", "1");
  const read = db.transact(async (tx) => String(await tx.keys().get("k")));
  for (let turn = 0; turn < 5; turn++) await nextTurn();
  room = undefined;
  admit();
  await write;
  assert.equal(await read, "1");
});

test("due work waits for a cancel that is queued between two waits of a burst", async (t) => {
  const { engine, log, shard, fillLog } = await start(t);
  const db = withCallOrder(engine);
  const delays = t.mock.method(engine, "delayDueWorkFor").mock;
  fillLog();
  // The gate starts at most 1,000 calls in a slice.
  const writes = Array.from({ length: 5_000 }, (_, n) => db.keys.set(`${n}`, "x"));
  log.release();
  while (shard.areWritersDelayed) await nextTurn();
  await Promise.all([...writes, db.events.cancel({ topic: "t", ids: ["a"] })]);
  assert.equal(delays.callCount(), 1);
  await db.events.cancel({ topic: "t", ids: ["a"] });
  assert.equal(delays.callCount(), 1);
});

test("close() lets the writes that wait for the log finish", async (t) => {
  const { engine, log, fillLog } = await start(t);
  const db = withCallOrder(engine);
  fillLog();
  const writes = Array.from({ length: 20 }, (_, n) => db.keys.set(`${n}`, Buffer.alloc(MiB)));
  const closed = db.close();
  log.release();
  await assert.doesNotReject(Promise.all([...writes, closed]));
});

test("a job does not fire while its earlier cancel waits for the log", async (t) => {
  const clock = new SimulatedClock();
  const { engine, shard } = await start(t, clock);
  const db = withCallOrder(engine);
  await db.events.publish({ topic: "t", id: "a", payload: "x", at: clock.now() + 100 });
  const handled: string[] = [];
  db.events.work({ topic: "t" }, ({ id }) => void handled.push(id));
  await clock.advance(10);
  // A held log would also keep the job from firing, so only the limit is simulated.
  let release!: () => void;
  let room: Promise<void> | undefined = new Promise((resolve) => (release = resolve));
  t.mock.method(GroupCommit.prototype, "backpressure", (writer: string) =>
    writer === "request" ? room : undefined,
  );
  const [write, cancel] = [db.keys.set("k", "1"), db.events.cancel({ topic: "t", ids: ["a"] })];
  assert.ok(shard.areWritersDelayed);
  await clock.advance(200);
  room = undefined;
  release();
  await write;
  assert.deepEqual([await cancel, handled], [1, []]);
});

test("small writes of points keep their order while the log is behind", async (t) => {
  const { engine, log, fillLog } = await start(t);
  const series = engine.series("s");
  await series.createDatabase();
  fillLog();
  const writes = [1, 2, 3].map((value) => series.write(`m v=${value} 1000`));
  const others = Array.from({ length: 20 }, (_, n) => engine.keys.set(`${n}`, Buffer.alloc(MiB)));
  log.release();
  await Promise.all([...writes, ...others]);
  const [result] = await series.query("SELECT v FROM m");
  assert.equal(result?.rows[0]?.["v"], 3);
});
