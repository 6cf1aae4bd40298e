/** Calls on workflows in transactions: their replies, their order, and their progress under load. */
import assert from "node:assert/strict";
import { AsyncResource } from "node:async_hooks";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { setImmediate } from "node:timers/promises";
import type { Engine } from "../../src/engine/engine.ts";
import { defineJob, defineWorkflow } from "../../src/index.ts";
import type { Database, RemoteTransaction } from "../../src/index.ts";
import { dayMs } from "../support/library-database.ts";
import { libraryLayouts, openLayout, SETTLE_MS } from "../support/library-layouts.ts";

const kid = defineWorkflow("kid", (flow) => flow.waitFor("go"));
const parent = defineWorkflow("parent", (flow) => flow.child("k", kid, undefined));
const order = defineWorkflow("order", async (flow) => {
  await flow.step("a", () => 1, { undo() {} });
  await flow.waitFor("go");
});
const topics = ["workflow.kid", "workflow.parent", "workflow.order"];
const once = { tries: 1 };

type Layout = (typeof libraryLayouts)[number];

/** Starts the runs with these ids, and leaves them waiting without workers. */
async function start(t: TestContext, layout: Layout, ids: readonly string[]) {
  const opened = await openLayout(t, layout, topics);
  const { workflows } = opened.other;
  const workers = [kid, parent, order].map((each) =>
    workflows.work<void, unknown>(each, { concurrency: 64 }),
  );
  for (const id of ids) {
    await workflows.start(parent, id, undefined);
    await workflows.start(order, id, undefined, { meta: { user: id } });
  }
  await opened.settle();
  for (const worker of workers) await worker.close();
  return opened;
}

async function stateOf({ workflows }: Database, workflow: string, id: string) {
  const run = await workflows.get(workflow, id);
  return run && `${run.undoing ? "undoing" : run.state}, ${run.signals.length} signals`;
}

/** Claims the runs as a worker does, and returns a function for each that completes it. */
async function claimRuns({ events }: Engine, topic: string, ids: readonly string[]) {
  const request = { topic, group: "workers", count: ids.length, waitMs: 0 };
  const claims = (await events.takeEncoded(request).taken).map(async ({ deliveryId }) => {
    const claimed = await events.claimRun({ topic, deliveryId });
    assert.ok(claimed.status === "claimed");
    const { id, revision } = claimed;
    return [id, () => events.saveRun({ topic, deliveryId, revision, end: {} })] as const;
  });
  const ends = new Map(await Promise.all(claims));
  return ids.map((id) => ends.get(id));
}

for (const layout of libraryLayouts) {
  test(`${layout}: a call on a run sees the earlier calls of its transaction`, async (t) => {
    const { db, settle } = await start(t, layout, ["a", "b", "a2", "b2"]);
    const callsOn = <Tx extends Pick<RemoteTransaction, "workflows" | "events">>(
      { workflows, events }: Tx,
      [a, b]: readonly [string, string],
    ) => [
      () => workflows.cancel(parent, a),
      () => workflows.cancel(kid, `parent/${a}/k`),
      () => workflows.signal(kid, `parent/${a}/k`, "go"),
      () => events.cancel({ topic: "workflow.order", meta: { user: a } }),
      () => workflows.cancel(order, a),
      () => workflows.cancel(order, b),
      () => workflows.cancel(order, b, { undo: false }),
      () => events.publish({ topic: "workflow.kid", id: a, payload: "null" }),
      () => workflows.signal(kid, a, "go"),
    ];
    const replies = await db.transact(async (tx: RemoteTransaction) => {
      const all: unknown[] = [];
      for (const call of callsOn(tx, ["a", "b"])) all.push(await call());
      return all;
    }, once);
    const listed = await db.atomic((tx) => {
      return callsOn(tx as never, ["a2", "b2"]).map((call) => call()) as never[];
    }, once);
    const expected = [true, false, false, undefined, false, true, true, undefined, true];
    assert.deepEqual([replies, listed], [expected, expected]);
    await settle();
    for (const [a = "", b = ""] of [
      ["a", "b"],
      ["a2", "b2"],
    ]) {
      const runs = [
        ["kid", `parent/${a}/k`],
        ["order", a],
        ["order", b],
        ["kid", a],
      ] as const;
      assert.deepEqual(await Promise.all(runs.map(([name, id]) => stateOf(db, name, id))), [
        "cancelled, 0 signals",
        "undoing, 0 signals",
        "cancelled, 0 signals",
        "running, 1 signals",
      ]);
    }
  });

  test(`${layout}: a child counts as cancelled while its parent's message is in the outbox`, async (t) => {
    // One operation cancels only 32 children.
    const ids = Array.from({ length: 34 }, (_, n) => `${n}`);
    const { db, settle } = await start(t, layout, ids);
    const replies = await db.transact(async (tx: RemoteTransaction) => {
      const all: boolean[] = [];
      for (const id of ids) await tx.workflows.cancel(parent, id);
      for (const id of ids) all.push(await tx.workflows.signal(kid, `parent/${id}/k`, "go"));
      return all;
    }, once);
    await settle();
    const states = await Promise.all(ids.map((id) => stateOf(db, "kid", `parent/${id}/k`)));
    assert.deepEqual([...new Set([...replies, ...states])], [false, "cancelled, 0 signals"]);
  });

  test(`${layout}: a transaction runs again if a refusal has become wrong`, async (t) => {
    const { db, other } = await start(t, layout, ["a"]);
    const elsewhere = AsyncResource.bind((write: () => Promise<unknown>) => write());
    const replies: unknown[] = [];
    await db.transact(async (tx: RemoteTransaction) => {
      const signal = tx.workflows.signal(kid, "new", "go");
      replies.push(await signal.catch((error: { code: string }) => error.code));
      await elsewhere(() => other.workflows.start(kid, "new", undefined));
    });
    await db.transact(async (tx: RemoteTransaction) => {
      await tx.workflows.cancel(parent, "a");
      replies.push(await tx.workflows.signal(kid, "parent/a/k", "go"));
      // The child ends before its parent is cancelled, in a way that still accepts signals.
      await other.events.cancel({ topic: "workflow.kid", ids: ["parent/a/k"] });
    });
    assert.deepEqual(replies, ["NOT_FOUND", true, false, true]);
  });

  test(`${layout}: calls in a transaction keep their order if they are not awaited`, async (t) => {
    const { db, other } = await start(t, layout, []);
    const tomorrow = other.clock.now() + dayMs;
    const validate = async (value: unknown) => ({ value: await setImmediate(value) });
    const job = defineJob("job", {
      schema: { "~standard": { validate } },
    });
    const topic = "workflow.kid";
    const replies = await db.transact(async (tx: RemoteTransaction) => {
      const ids = ["cancelled"];
      const calls = [
        tx.workflows.start(kid, "cancelled", undefined),
        tx.events.cancel({ topic, ids }),
        tx.workflows.start(kid, "moved", undefined),
        tx.namespace("global").events.reschedule({ topic, ids: ["moved"] }, tomorrow),
        tx.jobs.add(job, 1, { id: "j" }),
        tx.events.reschedule({ topic: "job", ids: ["j"] }, tomorrow),
        tx.workflows.cancel(kid, "late"),
        tx.events.publish({ topic, id: "late", payload: "null" }),
      ];
      // A call that waits has copied its arguments.
      ids[0] = "moved";
      return Promise.all(calls);
    }, once);
    const events = [
      [topic, "cancelled"],
      [topic, "moved"],
      ["job", "j"],
      [topic, "late"],
    ] as const;
    const states = await Promise.all(events.map(([name, id]) => db.events.eventState(name, id)));
    assert.deepEqual([replies[6], states], [false, [undefined, "pending", "pending", "ready"]]);
    const failing = db.transact(async (tx: RemoteTransaction) => {
      void tx.workflows.start(kid, "lost", undefined);
      void tx.events.publish({ topic, id: "", payload: "null" });
    });
    await assert.rejects(failing, { code: "INVALID_ARGUMENT" });
    assert.equal(await db.workflows.get(kid, "lost"), undefined);
  });

  test(`${layout}: calls on db.workflows keep their order if they are not awaited`, async (t) => {
    const { db, other } = await start(t, layout, []);
    const { workflows, events } = db;
    const topic = "workflow.kid";
    // An upgraded database still has the bucket in which 0.2.0 stored its runs.
    if (!layout.endsWith("shards")) await db.bucket(topic).insert({ _id: "old" });
    const replies = await Promise.all([
      workflows.start(kid, "cancelled", undefined).then(({ id }) => id),
      events.cancel({ topic, ids: ["cancelled"] }),
      workflows.retry(kid, "cancelled"),
      workflows.fork(kid, "cancelled", { id: "moved" }).then(({ id }) => id),
      events.reschedule({ topic, ids: ["cancelled", "moved"] }, other.clock.now() + dayMs),
      workflows.cancel(kid, "late"),
      events.publish({ topic, id: "late", payload: "null" }).then(({ duplicate }) => duplicate),
      workflows.signal(kid, "late", "go"),
      workflows.cancel(kid, "late"),
    ]);
    assert.deepEqual(replies, ["cancelled", 1, true, "moved", 2, false, false, true, true]);
    assert.equal(await stateOf(db, "kid", "late"), "cancelled, 1 signals");
  });

  for (const ending of ["a worker", "a timeout"]) {
    test(`${layout}: a transaction gets its turn while ${ending} keeps ending its runs`, async (t) => {
      const { db, other, engine, settle } = await openLayout(t, layout, topics);
      const isTimed = ending === "a timeout";
      // With shards, the kids' shard prepares. Only the meta shard applies a timeout at once.
      const [name, otherName] = isTimed ? ["parent", "kid"] : ["kid", "parent"];
      const topic = `workflow.${name}`;
      const ids = ["0", "1", "2", "3", "4", "5"];
      for (const id of ids) {
        const timeoutMs = isTimed ? SETTLE_MS * (Number(id) + 0.5) : undefined;
        await engine.events.startRun({ topic, id, input: "null", timeoutMs });
      }
      const ends = isTimed ? [] : await claimRuns(engine, topic, ids);
      const job = defineJob("job");
      let jobsDone = 0;
      const worker = other.jobs.work(job, {}, () => void jobsDone++);
      const saves: unknown[] = [];
      const endNextRun = AsyncResource.bind(async () => {
        saves.push(ends[saves.length]?.().catch(() => "refused"));
        await other.jobs.add(job, undefined, { in: 10 });
        // The clock must not wait for the open transaction.
        await settle({ patienceMs: 0 });
      });
      const attempts: boolean[][] = [];
      await db.transact(async (tx: RemoteTransaction) => {
        attempts.push(await Promise.all(ids.map((id) => tx.workflows.cancel(name, id))));
        await tx.events.publish({ topic: `workflow.${otherName}`, id: "1", payload: "null" });
        await endNextRun();
        assert.equal(jobsDone, attempts.length);
      });
      await Promise.all([...saves, worker.close()]);
      assert.deepEqual(attempts.slice(3), [[false, false, false, true, true, true]]);
      const runs = await Promise.all(ids.map((id) => db.workflows.get(name, id)));
      const cancelled = runs.map((run) => run?.state === "cancelled" && run.error === undefined);
      assert.deepEqual(cancelled, attempts[3]);
    });
  }
}
