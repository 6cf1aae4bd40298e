/** A transaction that must not conflict pauses, and nothing that happens in a pause makes it fail. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import {
  busyFor,
  ignoreFailures,
  latch,
  openLibrary,
} from "../../../test/support/library-database.ts";
import { longWrites } from "../../../test/support/long-writes.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { STAGED_WRITES_MIN } from "../../shard/staged-commits.ts";
import type { RemoteTransaction } from "./async-transaction-api.ts";
import type { Database } from "./database-api.ts";

const ROUNDS = 30;
const once = { tries: 1 };
const exclusive = { tries: 1, exclusive: true };

async function start(t: TestContext) {
  const db = await openLibrary(t);
  await db.keys.set("k", 0);
  await db.bucket("b").insert({ _id: 0 });
  const { monotonic } = SimulatedClock.prototype;
  let workedMs = 0;
  t.mock.method(SimulatedClock.prototype, "monotonic", function (this: SimulatedClock) {
    return monotonic.call(this) + workedMs;
  });
  const begun = latch();
  /** Adds ROUNDS to the key, in rounds of 1 ms. */
  const work = async (tx: RemoteTransaction, key = "k"): Promise<void> => {
    begun.open();
    for (let n = 0; n < ROUNDS; n++, workedMs++) await add(tx, key);
  };
  const inPause = <T>(run: () => Promise<T>) => begun.opened.then(() => nextTurn()).then(run);
  const workUntil = async (tx: RemoteTransaction, done: Promise<unknown>): Promise<void> => {
    const state = { isDone: false };
    void done.then(() => (state.isDone = true));
    for (let left = 200; left > 0 && !state.isDone; left--) await work(tx);
    assert.ok(state.isDone, "the other work has waited for the transaction");
  };
  return { db, work, workUntil, inPause, value: async () => Number(await db.keys.get("k")) };
}

async function add(tx: RemoteTransaction, key = "k"): Promise<void> {
  await tx.keys().set(key, Number((await tx.keys().get(key)) ?? 0) + 1);
}

const writers: readonly ((db: Database) => Promise<unknown>)[] = [
  (db) => db.transact(add, once),
  (db) => db.transact(add, once),
  (db) => db.keys.increment("k"),
  (db) => db.transact((tx) => tx.keys().increment("k")),
  (db) => db.atomic((tx) => [tx.keys().increment("k")]),
  (db) => db.transact(add, exclusive),
];

for (const options of [once, exclusive]) {
  const name = JSON.stringify(options);

  test(`writers and transactions that start in a pause follow it: ${name}`, async (t) => {
    const { db, work, inPause, value } = await start(t);
    let started = 0;
    const writes = writers.map((write) => inPause(() => (started++, write(db))));
    await db.transact(async (tx) => {
      await work(tx);
      assert.equal(started, writers.length);
    }, options);
    await Promise.all(writes);
    assert.equal(await value(), ROUNDS + writers.length);
  });

  test(`long transactions take turns: ${name}`, async (t) => {
    const { db, work, inPause, value } = await start(t);
    const run = () => db.transact(async (tx) => work(tx), options);
    await Promise.all([run(), inPause(run), inPause(run)]);
    assert.equal(await value(), 3 * ROUNDS);
  });

  test(`a large call and a staged commit are protected: ${name}`, async (t) => {
    const { db, inPause, work, value } = await start(t);
    const write = inPause(() => db.keys.increment("k"));
    const documents = Array.from({ length: STAGED_WRITES_MIN }, (_, n) => ({ _id: n + 1 }));
    await db.transact(async (tx) => {
      await work(tx);
      await tx.bucket("b").insertMany(documents);
    }, options);
    await write;
    assert.equal(await value(), ROUNDS + 1);
  });

  test(`close() in a pause lets the transaction and the writers end: ${name}`, async (t) => {
    const { db, work, inPause } = await start(t);
    const closed = inPause(() => Promise.all([db.keys.increment("k"), db.close({ timeoutMs: 0 })]));
    await db.transact(async (tx) => work(tx), options);
    assert.equal(Number((await closed)[0]), ROUNDS + 1);
  });
}

for (const data of ["points", "events"] as const) {
  test(`a last try pauses beside a long write of ${data}, and other writers follow it`, async (t) => {
    const { db, work, inPause, value } = await start(t);
    const long = (await longWrites[data](db))();
    let hasPaused = false;
    const write = inPause(() => ((hasPaused = true), db.keys.increment("k")));
    await db.transact(async (tx) => {
      await work(tx);
      assert.ok(hasPaused);
    }, once);
    await Promise.all([long, write]);
    assert.equal(await value(), ROUNDS + 1);
  });

  test(`a last try that has delayed a long write of ${data} can await it`, async (t) => {
    const { db, work, value } = await start(t);
    // The wait must end without the help of a time limit.
    t.mock.method(RealClock.prototype, "after", () => ({ cancel: () => {} }));
    const startLong = await longWrites[data](db);
    const long = startLong();
    await db.transact(async (tx) => {
      await work(tx);
      await long;
      await work(tx);
      await startLong();
    }, once);
    assert.equal(await value(), 2 * ROUNDS);
  });
}

test("reads continue in pauses", async (t) => {
  const { db, workUntil, inPause, value } = await start(t);
  const reads = inPause(() => Promise.all([value(), db.bucket("b").count(), db.zmap().get("k")]));
  await db.transact(async (tx) => workUntil(tx, reads), once);
  assert.deepEqual(await reads, [0, 1, undefined]);
});

test("reads see the earlier writes that a pause delays", async (t) => {
  const { db, work, inPause, value } = await start(t);
  const bucket = db.bucket("b");
  const reads = inPause(() => {
    void db.keys.set("k", -1);
    void bucket.insert({ _id: 1 });
    return Promise.all([value(), bucket.count(), bucket.find({ _id: 1 }).toArray()]);
  });
  await db.transact(async (tx) => work(tx), once);
  assert.deepEqual(await reads, [-1, 2, [{ _id: 1 }]]);
});

test("writers continue when the function awaits something else, or throws", async (t) => {
  const { db, work, inPause, value } = await start(t);
  const write = inPause(() => db.keys.set("other", 1));
  let second: Promise<unknown> | undefined;
  const failing = db.transact(async (tx) => {
    await work(tx);
    await write;
    second = nextTurn().then(() => db.keys.increment("k"));
    await work(tx);
    throw new Error("refused");
  }, once);
  await assert.rejects(failing, /refused/);
  await second;
  assert.equal(await value(), 1);
});

test("calls outside of tx do not let writers in", async (t) => {
  const { db, work, inPause, value } = await start(t);
  const documents = Array.from({ length: 2_000 }, (_, n) => ({ _id: n + 1 }));
  const writes = inPause(() => {
    return Promise.all([db.keys.increment("k"), db.bucket("b").insertMany(documents)]);
  });
  await db.transact(async (tx) => {
    for (let n = 0; n < 3; n++) {
      await work(tx);
      assert.deepEqual([await value(), await db.bucket("b").count()], [0, 1]);
    }
  }, once);
  await writes;
  assert.equal(await value(), 3 * ROUNDS + 1);
});

test("transactions that start together pause together", async (t) => {
  const { db, work, workUntil, inPause } = await start(t);
  const writes = inPause(() => Promise.all([db.keys.increment("k"), db.keys.increment("l")]));
  await Promise.all([
    db.transact(async (tx) => workUntil(tx, nextTurn()).then(() => work(tx)), once),
    db.transact(async (tx) => work(tx, "l"), once),
  ]);
  assert.equal(Number((await writes)[1]), ROUNDS + 1);
});

test("a call outside of tx that waits for a delayed writer does not deadlock", async (t) => {
  const { db, work, inPause } = await start(t);
  // The wait must end without the help of a time limit.
  t.mock.method(RealClock.prototype, "after", () => ({ cancel: () => {} }));
  const write = inPause(() => db.keys.list.push("queue", "item"));
  await db.transact(async (tx) => {
    await work(tx);
    assert.equal(String(await db.keys.list.take("queue")), "item");
  }, once);
  await write;
});

test("more waiting transactions than may run at once do not conflict with each other", async (t) => {
  const { db, work, inPause, value } = await start(t);
  const waiting = Array.from({ length: 300 }, () => inPause(() => db.transact(add, once)));
  await db.transact(async (tx) => work(tx), once);
  await Promise.all(waiting);
  assert.equal(await value(), ROUNDS + waiting.length);
});

test("writers continue while the function awaits its own writes outside of tx", async (t) => {
  const { db, work, inPause } = await start(t);
  const write = inPause(() => db.keys.set("other", 1));
  await db.transact(async (tx) => {
    await work(tx);
    for (let n = 0; n < 3; n++) await db.keys.increment("progress");
    assert.equal(String(await db.keys.get("other")), "1");
  }, once);
  await write;
});

test("a long transaction runs twice at most, and small ones with one try do not fail beside it", async (t) => {
  const { db, work, inPause, value } = await start(t);
  const state = { attempts: 0, isDone: false };
  const small: Promise<unknown>[] = [];
  const writing = inPause(async () => {
    for (; !state.isDone; await nextTurn()) small.push(db.transact(add, once));
  });
  await db
    .transact(async (tx) => (state.attempts++, work(tx)))
    .finally(() => (state.isDone = true));
  await Promise.all([writing, ...small]);
  assert.deepEqual([state.attempts, await value()], [2, ROUNDS + small.length]);
});

test("the retry of a long transaction does not use up its handler's time limit", async (t) => {
  const { db, work, inPause } = await start(t);
  const write = inPause(() => db.keys.increment("k"));
  await db.events.configureTopic("t", { maxAttempts: 1 });
  const aborted: boolean[] = [];
  db.events.work(
    { topic: "t", group: "g", timeoutMs: 1_000, ...ignoreFailures },
    async (_, { signal }) => {
      await db.transact(async (tx) => work(tx));
      for (const ms of [1_001, 1_000])
        aborted.push(await busyFor(db, ms).then(() => signal.aborted));
    },
  );
  await db.events.publish({ topic: "t", id: "a", payload: "1" });
  await write;
  await db.clock.advance(3_000);
  assert.deepEqual(aborted, [false, true]);
});
