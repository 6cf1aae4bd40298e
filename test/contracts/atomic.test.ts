/** Tests atomic(), which must behave the same embedded and over the network. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { defineJob, defineWorkflow, ObjectId } from "../../src/index.ts";
import type { AtomicCall, AtomicTransaction, Database } from "../../src/index.ts";
import { createLibraryDatabase } from "../../src/jobs/with-jobs.ts";
import { serveDatabase } from "../support/grpc-database.ts";
import { until } from "../support/until.ts";

interface Stock {
  _id: string;
  left: number;
}

const ship = defineJob<{ item: string }>("ship");

function order(tx: AtomicTransaction, item: string) {
  return [
    tx
      .bucket<Stock>("stock")
      .updateOne({ _id: item, left: { $gt: 0 } }, { $inc: { left: -1 } })
      .expect({ matched: 1 }),
    tx.bucket("orders").insert({ item }),
    tx.jobs.add(ship, { item }, { in: 1_000 }),
  ] as const;
}

async function totalsOf(db: Database): Promise<number[]> {
  const { items } = await db.events.listPending({ topic: "ship" });
  const stock = await db.bucket<Stock>("stock").findOne();
  return [stock?.left ?? -1, await db.bucket("orders").count(), items.length];
}

for (const access of ["open()", "connect()"]) {
  const start = async (t: TestContext) => {
    const { database, remote } = await serveDatabase(t);
    const db: Database = access === "open()" ? createLibraryDatabase(database) : remote;
    await db.bucket<Stock>("stock").insert({ _id: "tea", left: 40 });
    await db.events.configureTopic("ship", {});
    return { db, database };
  };

  test(`${access}: atomic() names the reschedule that exceeds a quota`, async (t) => {
    const { db, database } = await start(t);
    const ids = ["a", "b", "c", "d"];
    await db.events.publishBatch(ids.map((id) => ({ topic: "t", id, payload: "x", at: 1 })));
    await database.limits.set({ kind: "namespaces", name: "global" }, { pendingEvents: 2 });
    const at = Date.UTC(2100, 0);
    const failed = db.atomic((tx) =>
      ids.map((id) => tx.events.reschedule({ topic: "t", ids: [id] }, at)),
    );
    await assert.rejects(failed, { code: "LIMIT_EXCEEDED", message: /^Call 2, / });
  });

  test(`${access}: atomic() runs its calls in order, and returns their results`, async (t) => {
    const { db } = await start(t);
    const [stock, id, job] = await db.atomic((tx) => order(tx, "tea"));
    assert.deepEqual(stock, { matched: 1, modified: 1, upsertedId: undefined });
    assert.deepEqual(await db.bucket("orders").findOne(), { _id: id, item: "tea" });
    assert.equal((await db.events.get("ship", job.id))?.id, job.id);
    await db.namespaces.create("shop");
    await db.series("m").createDatabase();
    const results = await db
      .namespace("shop")
      .atomic((tx) => [
        tx.keys().increment("n", 2),
        tx.keys().hash.set("h", { f: "v" }),
        tx.keys().hash.get("h", "f").expect("v"),
        tx.keys("global").get("n").expect(undefined),
        tx.zmap().i64.increment("z", 5),
        tx.namespace("global").bucket<Stock>("stock").findOne({}).expect({ left: 39 }),
        tx.series("m").write("cpu v=1 1"),
        tx.events.publish({ topic: "t", id: "1", in: 5, payload: "p" }),
      ]);
    const tea = { _id: "tea", left: 39 };
    const nothing = undefined;
    assert.deepEqual(results, [2n, 1, Buffer.from("v"), nothing, nothing, tea, nothing, nothing]);
    assert.equal(await db.namespace("shop").zmap.i64.get("z"), 5n);
    assert.equal((await db.namespace("shop").events.get("t", "1"))?.id, "1");
    assert.match(JSON.stringify(await db.series("m").query("SELECT v FROM cpu")), /"v":1/);
    assert.deepEqual(await db.atomic(() => []), []);
  });

  test(`${access}: a failed call or expect() stores nothing, and the error names it`, async (t) => {
    const { db } = await start(t);
    await db.series("m").createDatabase();
    const failures: [(tx: AtomicTransaction) => AtomicCall, string, RegExp][] = [
      [
        (tx) => tx.bucket("stock").deleteOne({ _id: "coffee" }).expect(1),
        "EXPECTATION_FAILED",
        /^Call 3, tx.bucket\("stock"\).deleteOne\(\), of atomic\(\) failed: Result is 0: expected 1$/,
      ],
      [(tx) => tx.bucket("stock").insert({ _id: "tea" }), "ALREADY_EXISTS", /insert/],
      [(tx) => tx.keys("none").get("a"), "NOT_FOUND", /tx.keys\(\).get\(\)/],
      [(tx) => tx.keys().set("a", Number.NaN), "INVALID_ARGUMENT", /NaN/],
      [(tx) => tx.events.ack("1"), "NOT_FOUND", /tx.events.ack\(\)/],
      [(tx) => tx.series("m").write("cpu v="), "INVALID_ARGUMENT", /tx.series\("m"\).write/],
    ];
    for (const [last, code, message] of failures) {
      const failed = db.atomic((tx) => [...order(tx, "tea"), last(tx)]);
      await assert.rejects(failed, { code, message });
      await failed.catch(({ details }) => assert.equal(details.call, 3));
    }
    const details = {
      call: 0,
      expected: { matched: 1 },
      actual: { matched: 0, modified: 0, upsertedId: undefined },
    };
    await assert.rejects(
      db.atomic((tx) => order(tx, "coffee")),
      { details },
    );
    assert.deepEqual(await totalsOf(db), [40, 0, 0]);
  });

  test(`${access}: concurrent atomic() calls on one document never conflict`, async (t) => {
    const { db, database } = await start(t);
    const outcomes = await Promise.allSettled(
      Array.from({ length: 50 }, async (_, n) => {
        await db.bucket("stock").updateOne({ _id: "tea" }, { $set: { seen: n } });
        await db.atomic((tx) => order(tx, "tea"), { tries: 1 });
      }),
    );
    const codes = outcomes.flatMap((each) =>
      each.status === "rejected" ? [each.reason.code] : [],
    );
    assert.deepEqual(codes, Array<string>(10).fill("EXPECTATION_FAILED"));
    assert.deepEqual(await totalsOf(db), [0, 40, 40]);
    assert.equal((await database.stats()).transactionsOpen, 0);
  });

  test(`${access}: a long atomic() pauses, and commits beside writes to its data`, async (t) => {
    const { db, database } = await start(t);
    const other = createLibraryDatabase(database);
    const done = new AbortController();
    let writes = 0;
    const writing = (async () => {
      for (; !done.signal.aborted; writes++) await other.keys.increment("n");
    })();
    const results = await db
      .atomic((tx) => Array.from({ length: 1_200 }, () => tx.keys().increment("n")))
      .finally(() => done.abort());
    await writing;
    assert.equal((results.at(-1) ?? 0n) - (results[0] ?? 0n), 1_199n);
    assert.equal(Number(await db.keys.get("n")), 1_200 + writes);
  });

  test(`${access}: atomic() copies the arguments of its calls`, async (t) => {
    const { db } = await start(t);
    const document = { _id: 0 };
    await db.atomic((tx) =>
      [1, 2].map((_id) => tx.bucket("b").insert(Object.assign(document, { _id }))),
    );
    assert.deepEqual(await db.bucket("b").distinct("_id"), [1, 2]);
  });

  test(`${access}: atomic() acknowledges a job, and starts and signals workflows`, async (t) => {
    const { db } = await start(t);
    const flow = defineWorkflow("wait", async (it) => it.waitFor<string>("go"));
    const worker = db.workflows.work(flow);
    const started = new Promise<Promise<unknown>>((resolve) => {
      const jobs = db.jobs.work(ship, {}, async (_data, run) => {
        const [handle, isSent] = await db.atomic((tx) => [
          tx.workflows.start(flow, "1", undefined),
          tx.workflows.signal(flow, "1", "go", "now"),
          tx.events.ack(run.event),
        ]);
        assert.equal(isSent, true);
        resolve(handle.result().finally(() => jobs.close()));
      });
    });
    await db.jobs.add(ship, { item: "tea" }, { at: 1 });
    assert.equal(await started, "now");
    await worker.close();
  });

  test(`${access}: flow.atomic() stores its results with its writes, once`, async (t) => {
    const { db } = await start(t);
    const seen: unknown[] = [];
    const undone: unknown[] = [];
    const flow = defineWorkflow("order", async (it) => {
      const results = await it.atomic(
        "take",
        (tx) => [...order(tx, "tea"), tx.keys().increment("n"), tx.keys().get("none")],
        {
          undo: async ([, id], tx) => undone.push(await tx.bucket("orders").deleteOne({ _id: id })),
        },
      );
      seen.push(results);
      await it.waitFor("go");
      await it.atomic("more", (tx) => order(tx, "coffee"));
    });
    const first = db.workflows.work(flow, { onFailure: () => {} });
    const handle = await db.workflows.start(flow, "1", undefined);
    await until(async () => (await db.workflows.get(flow, "1"))?.state === "waiting");
    await first.close();
    const _id = (await db.bucket("orders").findOne())?._id;
    const [job] = (await db.events.listPending({ topic: "ship" })).items;
    // Another worker has only the stored results.
    const second = db.workflows.work(flow, { onFailure: () => {} });
    await db.workflows.signal(flow, "1", "go");
    await assert.rejects(handle.result(), /Call 0, tx.bucket\("stock"\).updateOne\(\)/);
    await second.close();
    assert.ok(_id instanceof ObjectId && seen.length >= 2);
    const outcome = { matched: 1, modified: 1, upsertedId: undefined };
    for (const each of seen) assert.deepEqual(each, [outcome, _id, { id: job?.id }, 1n, undefined]);
    assert.deepEqual([undone, await totalsOf(db)], [[1], [39, 0, 1]]);
  });

  test(`${access}: atomic() refuses calls that are awaited, omitted or misused`, async (t) => {
    const { db } = await start(t);
    const set = (tx: AtomicTransaction) => tx.keys().set("a", "1");
    let late: AtomicTransaction | undefined;
    const mistakes: [(tx: AtomicTransaction) => unknown, RegExp][] = [
      [async (tx) => [await set(tx)], /must not be async/],
      [(tx) => [(set(tx) as unknown as Promise<void>).then()], /cannot be awaited/],
      [(tx) => [set(tx), set((late = tx))].slice(1), /tx.keys\(\).set\(\) is missing/],
      [(tx) => void set(tx), /expected an array/],
      [set, /put the call in an array/],
      [(tx) => Array(2).fill(set(tx)), /item 1/],
      [(tx) => [set(tx), db.keys.get("a")], /item 1 .* is a promise: call tx, not db/],
      [(tx) => [tx.bucket("b").insert({ ...set(tx) })], /no result yet/],
      [(tx) => [Reflect.get(set(tx), "stored")], /has no result yet/],
      [(tx) => [set(tx)].flatMap((it) => [it, tx.bucket("b").insert({ it })]), /no result yet/],
      [(tx) => [Reflect.get(tx.events.ack("1"), "expect").call(tx.events.ack("1"))], /at commit/],
      [(tx) => [Reflect.get(tx.bucket("b"), "find")()], /no cursors/],
      [(tx) => Array.from({ length: 10_001 }, () => set(tx)), /at most 10000/],
      [() => [late && set(late)], /after the function had returned/],
    ];
    for (const [describe, message] of mistakes)
      await assert.rejects(db.atomic(describe as () => []), { code: "INVALID_ARGUMENT", message });
    await assert.rejects(
      db.transact(async () => void db.atomic((tx) => [set(tx)])),
      /cannot be nested/,
    );
    assert.equal(await db.keys.get("a"), undefined);
  });
}
