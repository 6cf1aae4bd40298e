/** Each execution of a handler keeps the order of its own calls, and waits for nobody else's. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import type { Database } from "../../src/engine/library/database-api.ts";
import { defineJob, defineWorkflow } from "../../src/index.ts";
import { createLibraryDatabase } from "../../src/jobs/with-jobs.ts";
import { serveDatabase } from "../support/grpc-database.ts";
import { latch } from "../support/library-database.ts";
import { until } from "../support/until.ts";

/** More than one slice handles. */
const SIZE = 10_100;
const numbers = Array.from({ length: SIZE }, (_, at) => at);

interface LargeWrite {
  write(db: Database): Promise<unknown>;
  count(db: Database): Promise<number>;
}

const largeWrites: Readonly<Record<string, LargeWrite>> = {
  "insertMany()": {
    write: (db) => db.bucket("import").insertMany(numbers.map((_id) => ({ _id }))),
    count: (db) => db.bucket("import").count({}),
  },
  "addMany()": {
    write: (db) =>
      db.keys.sorted.addMany(
        "import",
        numbers.map((score) => ({ member: String(score), score })),
      ),
    count: (db) => db.keys.sorted.size("import"),
  },
};

/** A remote client would use its own clock, which is ahead of the simulated one. */
const due = { at: 1 };
const pay = defineJob<number, number>("pay");
const receipt = defineJob<number>("receipt");
const nightly = defineJob<null, unknown>("nightly");

async function start(t: TestContext, mode: string) {
  const { database: engine, remote } = await serveDatabase(t);
  const db: Database = mode === "connect()" ? remote : createLibraryDatabase(engine);
  // Keep the first large write before its second slice.
  const { longWrites } = engine.shardParts.shard;
  const run = longWrites.run.bind(longWrites);
  const [paused, resumed] = [latch(), latch()];
  const keepPaused = (write: () => Promise<unknown>) => {
    paused.open();
    return run(() => resumed.opened.then(write));
  };
  t.mock.method(longWrites, "run", keepPaused, { times: 1 });
  const other = createLibraryDatabase(engine);
  return { db, other, paused: paused.opened, resume: resumed.open };
}

/** Uses every way in which a call reaches a gate. */
async function makePayment(db: Database, id: number): Promise<number> {
  await db.bucket("payments").insert({ _id: id });
  await db.keys.set(`paid ${id}`, "1");
  await Promise.all([db.jobs.add(receipt, id), db.jobs.add(receipt, id)]);
  await db.transact(async (tx) => tx.bucket("payments").updateOne({ _id: id }, { $set: { id } }));
  return (await db.bucket("payments").find({ id }).toArray()).length;
}

for (const mode of ["open()", "connect()"]) {
  for (const [name, { write, count }] of Object.entries(largeWrites)) {
    test(`handlers do not wait for ${name} of the main program, with ${mode}`, async (t) => {
      const { db, other, paused, resume } = await start(t, mode);
      const [started, mayContinue] = [latch(), latch()];
      const worker = db.jobs.work(pay, { concurrency: 3 }, async (id) => {
        started.open();
        await mayContinue.opened;
        return makePayment(db, id);
      });
      const first = await other.jobs.add(pay, 0);
      await started.opened;
      const written = write(db);
      await paused;
      const counted = count(db);
      mayContinue.open();
      const later = await Promise.all([1, 2].map((id) => other.jobs.add(pay, id)));
      assert.deepEqual(await Promise.all([first, ...later].map((it) => it.result())), [1, 1, 1]);
      resume();
      assert.equal((await Promise.all([counted, written]))[0], SIZE);
      await worker.close();
    });

    test(`nobody else waits for ${name} of a handler, with ${mode}`, async (t) => {
      const { db, paused, resume } = await start(t, mode);
      const order = defineWorkflow("order", (flow, id: number) => {
        return flow.step("pay", () => makePayment(db, id));
      });
      const workers = [
        db.jobs.work(nightly, {}, async () => (await Promise.all([write(db), count(db)]))[1]),
        db.jobs.work(pay, {}, (id) => makePayment(db, id)),
        db.workflows.work(order, {}),
      ];
      const imported = await db.jobs.add(nightly, null, due);
      await paused;
      const others = [await db.jobs.add(pay, 1, due), await db.workflows.start(order, "a", 2, due)];
      const paid = [makePayment(db, 3), ...others.map((it) => it.result())];
      assert.deepEqual([await Promise.all(paid), await count(db)], [[1, 1, 1], 0]);
      resume();
      assert.equal(await imported.result(), SIZE);
      await Promise.all(workers.map((it) => it.close()));
    });

    test(`a job ends after the ${name} that it has not awaited, with ${mode}`, async (t) => {
      const { db, paused, resume } = await start(t, mode);
      const worker = db.jobs.work(nightly, {}, () => void write(db));
      const imported = await db.jobs.add(nightly, null, due);
      await paused;
      const counted = imported.result().then(() => count(db));
      await makePayment(db, 1);
      resume();
      assert.equal(await counted, SIZE);
      await worker.close();
    });
  }

  test(`a retry sees the large write of the attempt that has failed, with ${mode}`, async (t) => {
    const { db, paused, resume } = await start(t, mode);
    const { write, count } = largeWrites["insertMany()"] as LargeWrite;
    const failures: unknown[] = [];
    const worker = db.jobs.work(nightly, { onFailure: (it) => void failures.push(it) }, () => {
      return Promise.all([write(db), Promise.reject(new Error("No"))]);
    });
    await db.jobs.add(nightly, null, due);
    await paused;
    await makePayment(db, 1);
    assert.equal(failures.length, 0);
    resume();
    await until(() => failures.length === 1);
    assert.equal(await count(db), SIZE);
    await worker.close();
  });

  test(`all jobs of a batch end after its large write, with ${mode}`, async (t) => {
    const { db, paused, resume } = await start(t, mode);
    const { write, count } = largeWrites["insertMany()"] as LargeWrite;
    // Without a wait, jobs that arrive one by one would make several batches.
    const worker = db.jobs.workMany(nightly, { size: 3, waitMs: 600_000 }, () => void write(db));
    const jobs = await Promise.all([1, 2, 3].map(() => db.jobs.add(nightly, null, due)));
    const counts = jobs.map((job) => job.result().then(() => count(db)));
    await paused;
    await makePayment(db, 1);
    resume();
    assert.deepEqual(await Promise.all(counts), [SIZE, SIZE, SIZE]);
    await worker.close();
  });

  test(`a handler's publish follows those behind its large write, with ${mode}`, async (t) => {
    const { db, resume } = await start(t, mode);
    resume();
    const { write } = largeWrites["insertMany()"] as LargeWrite;
    await db.events.configureTopic("t", { partitions: 1 });
    const publish = (id: string) => db.events.publish({ topic: "t", id, payload: "x" });
    const worker = db.jobs.work(nightly, {}, async () => {
      const written = write(db);
      // They are more than the gate releases in one slice.
      const earlier = numbers.slice(0, 3_000).map((n) => publish(String(n)));
      await written;
      return (await Promise.all([publish("last"), ...earlier]))[0].offset;
    });
    assert.equal(await (await db.jobs.add(nightly, null, due)).result(), 3_000);
    await worker.close();
  });

  test(`a handler's jobs and transactions follow its large write, with ${mode}`, async (t) => {
    const { db, paused, resume } = await start(t, mode);
    const { write, count } = largeWrites["insertMany()"] as LargeWrite;
    const seen: number[] = [];
    const workers = [
      db.jobs.work(pay, {}, async () => seen.push(await count(db))),
      db.jobs.work(nightly, {}, async () => {
        // This leaves a stream that the next transaction could reuse.
        await db.transact(async (tx) => tx.keys().set("a", "1"));
        const [, inside, ...jobs] = await Promise.all([
          write(db),
          db.transact(async (tx) => tx.bucket("import").count({})),
          db.jobs.add(pay, 1, due),
          db.jobs.add(pay, 2, due),
        ]);
        await Promise.all(jobs.map((it) => it.result()));
        return inside;
      }),
    ];
    const imported = await db.jobs.add(nightly, null, due);
    await paused;
    await makePayment(db, 3);
    resume();
    assert.deepEqual([await imported.result(), seen], [SIZE, [SIZE, SIZE]]);
    await Promise.all(workers.map((it) => it.close()));
  });
}

test("close() in a handler lets the waiting calls of the main program run", async (t) => {
  const { db, other, paused, resume } = await start(t, "open()");
  const { write, count } = largeWrites["insertMany()"] as LargeWrite;
  const closing = latch();
  let closed: Promise<void> | undefined;
  db.jobs.work(nightly, {}, () => {
    closed = db.close();
    closing.open();
  });
  await other.keys.get("a");
  const calls = Promise.all([count(db), write(db), count(db)]);
  await paused;
  await other.jobs.add(nightly, null);
  await closing.opened;
  resume();
  assert.equal((await calls)[2], SIZE);
  await closed;
});

test("close() lets the waiting calls run that a handler has left behind", async (t) => {
  const { db, paused, resume } = await start(t, "open()");
  const { write, count } = largeWrites["insertMany()"] as LargeWrite;
  const later = latch();
  let calls: Promise<unknown[]> | undefined;
  const worker = db.jobs.work(nightly, {}, () => {
    calls = later.opened.then(() => Promise.all([count(db), write(db), count(db)]));
  });
  await (await db.jobs.add(nightly, null)).result();
  await worker.close();
  later.open();
  await paused;
  const closed = db.close();
  resume();
  assert.equal((await calls)?.[2], SIZE);
  await closed;
});
