import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { CrashableDatabase } from "../../../test/support/crashable-database.ts";
import {
  callOnEachRun,
  createRuns,
  groupedCalls,
  summaryOfRuns,
  unchangedRuns,
  watchGroups,
} from "../../../test/support/grouped-calls.ts";
import { suspendRuns } from "../../../test/support/suspended-runs.ts";
import { STAGED_WRITES_MIN } from "../../shard/staged-commits.ts";
import { CallGroup } from "./call-group.ts";

async function start(t: TestContext) {
  const lives = await CrashableDatabase.start(t);
  const done = async <T>(promise: Promise<T>): Promise<T> => {
    const state = { isDone: false };
    void Promise.allSettled([promise]).then(() => (state.isDone = true));
    while (!state.isDone) await lives.advance(20);
    return promise;
  };
  await done(createRuns(lives.db.events));
  /** Returns the error code, if any, and the state afterwards. */
  const commit = async (call: Parameters<typeof callOnEachRun>[1]) => {
    const committing = lives.db.transactAsync((tx) => callOnEachRun(tx.events, call));
    const code = await done(committing).catch((error: { code: string }) => error.code);
    await lives.advance(5000);
    return [code, await done(summaryOfRuns(lives.db.events))];
  };
  const afterDraft = (run: () => Promise<unknown>): void => {
    const { drafts } = lives.db.shardParts.shard;
    const build = drafts.build.bind(drafts);
    t.mock.method(
      drafts,
      "build",
      (...args: Parameters<typeof build>) => build(...args).finally(run),
      { times: 1 },
    );
  };
  return { lives, done, commit, afterDraft };
}

for (const [name, [after, call]] of Object.entries(groupedCalls)) {
  test(`grouped ${name} calls are lost together with their append, and can be repeated`, async (t) => {
    const { lives, done, commit } = await start(t);
    const applied = watchGroups(t);
    lives.node.disk.failNext("write", "ENOSPC");
    const [code, state] = await commit(call);
    assert.deepEqual([code !== undefined, state], [true, unchangedRuns]);
    assert.deepEqual(await commit(call), [undefined, after]);
    assert.deepEqual(applied, [true, true]);
    void lives.die();
    await lives.open();
    assert.equal(await done(summaryOfRuns(lives.db.events)), after);
  });

  test(`grouped ${name} calls survive a failed append during their draft`, async (t) => {
    const { lives, commit, afterDraft } = await start(t);
    watchGroups(t);
    afterDraft(async () => {
      lives.node.disk.failNext("write", "ENOSPC");
      await assert.rejects(lives.db.events.cancelRun({ topic: "workflow.a", id: "r1" }));
      await new Promise<void>((resolve) => lives.node.clock.after(1500, resolve));
    });
    assert.deepEqual(await commit(call), [undefined, after]);
  });

  for (const limit of ["disk", "pendingEvents", "storageBytes"]) {
    test(`grouped ${name} calls meet the limit of ${limit} as single ones do`, async (t) => {
      const outcomes = [];
      watchGroups(t);
      for (const isGrouped of [true, false]) {
        const { lives, done, commit } = await start(t);
        const { db, node } = lives;
        if (limit === "disk") {
          node.disk.setCapacity(node.disk.usedBytes + 64 * 2 ** 20);
          const others = await node.disk.open("others", { mode: "write" });
          await others.truncate((await node.disk.freeBytes("data")) - 6 * 2 ** 20);
          await lives.advance(2000);
          await done(db.keys.set("noticed", "x"));
        } else await done(db.limits.set({ kind: "namespaces", name: "global" }, { [limit]: 149 }));
        await lives.advance(1000);
        const single = isGrouped
          ? undefined
          : t.mock.method(CallGroup.prototype, "apply", () => []);
        outcomes.push(await commit(call));
        single?.mock.restore();
      }
      assert.deepEqual(outcomes[0], outcomes[1]);
      const refusal = limit === "disk" ? "DISK_FULL" : "LIMIT_EXCEEDED";
      if (name === "start") assert.deepEqual(outcomes[0], [refusal, unchangedRuns]);
      if (name === "cancelRun") assert.deepEqual(outcomes[0], [undefined, after]);
    });
  }
}

for (const other of ["workflow.new", "workflow.other"]) {
  test(`staged starts in a new topic keep their delays if ${other} is created meanwhile`, async (t) => {
    const { lives, done, afterDraft } = await start(t);
    const { db } = lives;
    const topic = "workflow.new";
    const count = Math.ceil(STAGED_WRITES_MIN / 8);
    const meta = { a: "1", b: "1", c: "1", d: "1", e: "1" };
    const applied = watchGroups(t);
    afterDraft(async () => {
      await db.events.startRun({ topic: other, id: "5", input: "2", key: "5" });
      await new Promise<void>((resolve) => lives.node.clock.after(10, resolve));
    });
    const committing = db.transactAsync(async (tx) => {
      for (let n = 0; n < count; n++) {
        const request = { topic, id: String(n), input: "1", key: String(n % 100), meta, in: 1e6 };
        await tx.events.changeRun({ operation: "startRun", request });
      }
    });
    await done(committing);
    const taken = other === topic ? 1 : 0;
    const { running = 0, waiting } = await done(db.events.countRuns({ topic }));
    assert.deepEqual([applied, running, waiting], [[other === topic], taken, count - taken]);
    const { items } = await done(db.events.listPending({ topic, limit: 1000 }));
    const dropped = await done(db.events.get(topic, "105"));
    assert.deepEqual([...new Set(items.map(({ at }) => at))], [dropped?.at]);
  });
}

test("runs that wake up during the draft keep their events, and the others stay grouped", async (t) => {
  const { lives, done, afterDraft } = await start(t);
  const { events } = lives.db;
  const topic = "workflow.undo";
  const ids = Array.from({ length: 120 }, (_, n) => `r${n}`);
  const step = { name: "s", kind: "step", state: "done", hasUndo: true } as const;
  await done(suspendRuns(events, { topic, ids, steps: [step] }));
  const applied = watchGroups(t);
  let woken: Awaited<ReturnType<typeof events.get>>;
  afterDraft(async () => {
    await events.signalRun({ topic, id: "r7", name: "go", data: "1" });
    woken = await events.get(topic, "r7");
  });
  const committing = lives.db.transactAsync(async (tx) => {
    for (const id of ids)
      await tx.events.changeRun({ operation: "cancelRun", request: { topic, id }, expected: true });
  });
  await done(committing);
  assert.deepEqual(applied, [true]);
  assert.equal((await done(events.get(topic, "r7")))?.offset, woken?.offset);
  for (const id of ["r7", "r8"])
    assert.equal((await done(events.getRun({ topic, id })))?.stop?.state, "cancelled");
});

test("the event of a parent is not cancelled together with others", async (t) => {
  const { lives, done } = await start(t);
  const topic = "workflow.parent";
  const child = { topic, id: "child", input: "1", in: 1e6 };
  const step = { name: "c", kind: "child", state: "waiting", start: child } as const;
  await done(suspendRuns(lives.db.events, { topic, ids: ["parent"], steps: [step] }));
  const applied = watchGroups(t);
  await done(
    lives.db.transactAsync(async (tx) => {
      for (const id of ["child", "parent"]) await tx.events.cancel({ topic, ids: [id] });
    }),
  );
  assert.deepEqual(
    [applied, (await done(lives.db.events.countRuns({ topic }))).cancelled],
    [[false], 2],
  );
});

test("delayed starts do not overtake a run that an earlier publish has delayed", async (t) => {
  const { lives, done, afterDraft } = await start(t);
  const delayed = { topic: "workflow.a", in: 1e6 };
  afterDraft(() => new Promise<void>((resolve) => lives.node.clock.after(10, resolve)));
  await done(
    lives.db.transactAsync(async ({ events }) => {
      await events.publish({ ...delayed, id: "first", payload: "1" });
      for (let n = 0; n < 100; n++)
        await events.changeRun({
          operation: "startRun",
          request: { ...delayed, id: `n${n}`, input: "1" },
        });
    }),
  );
  const timeOf = async (id: string) => (await done(lives.db.events.get(delayed.topic, id)))?.at;
  assert.equal(await timeOf("n0"), await timeOf("first"));
});
