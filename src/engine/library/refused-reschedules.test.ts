/** A large reschedule that a limit refuses is not repeated in a slower way. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { CrashableDatabase } from "../../../test/support/crashable-database.ts";
import { sliceCommits } from "../../../test/support/sliced-commits.ts";
import type { AsyncTransactionWithoutJobs } from "./async-transaction-api.ts";

const HOUR_MS = 3_600_000;
const quota = { kind: "namespaces", name: "global" } as const;
const idsOf = (count: number) => Array.from({ length: count }, (_, n) => `e${n}`);

async function start(t: TestContext) {
  const lives = await CrashableDatabase.start(t);
  const { db } = lives;
  const done = async <T>(promise: Promise<T>): Promise<T> => {
    const state = { isDone: false };
    void Promise.allSettled([promise]).then(() => (state.isDone = true));
    while (!state.isDone) await lives.advance(10);
    return promise;
  };
  const publish = (topic: string, ids: readonly string[], fields = {}) =>
    done(db.events.publishBatch(ids.map((id) => ({ topic, id, payload: "x", ...fields }))));
  sliceCommits(t, 100);
  /** Returns the error code, the number of changes that ran in one step, and of pending events. */
  const commit = async (calls: (tx: AsyncTransactionWithoutJobs) => Promise<unknown>) => {
    const { mock } = t.mock.method(db.shardParts.topics.model.changes, "change");
    const code = await done(db.transactAsync(calls)).then(
      () => "ok",
      (error: { code: string }) => error.code,
    );
    return [code, mock.callCount(), (await done(db.stats())).eventsPending];
  };
  const { clock } = lives.node;
  return { lives, db, done, publish, commit, clock, later: clock.now() + HOUR_MS };
}

test("single reschedules that exceed a quota fail together", async (t) => {
  const { db, done, publish, commit, later } = await start(t);
  const ids = idsOf(50);
  await publish("t", ids);
  await done(db.limits.set(quota, { pendingEvents: ids.length - 1 }));
  const outcome = await commit(async (tx) => {
    for (const id of ids) await tx.events.reschedule({ topic: "t", ids: [id] }, later);
  });
  assert.deepEqual(outcome, ["LIMIT_EXCEEDED", 0, 0]);
});

test("single reschedules may use the quota that earlier ones have freed", async (t) => {
  const { db, done, publish, commit, clock, later } = await start(t);
  const ids = idsOf(10);
  await publish("due", ids);
  await publish("pending", ids, { at: later });
  await done(db.limits.set(quota, { pendingEvents: ids.length + 1 }));
  const outcome = await commit(async (tx) => {
    for (const id of ids) {
      await tx.events.reschedule({ topic: "due", ids: [id] }, later);
      await tx.events.reschedule({ topic: "pending", ids: [id] }, clock.now());
    }
  });
  assert.deepEqual(outcome, ["ok", 0, ids.length]);
});

test("a reschedule that is too large in steps does not run again in one step", async (t) => {
  const { db, publish, commit, later } = await start(t);
  const payload = "x".repeat(1_000_000);
  // The draft fits, because it does not contain the copies of due events.
  for (const id of idsOf(Math.ceil(db.shardParts.shard.operationBytesMax / payload.length)))
    await publish("t", [`large-${id}`], { payload });
  await publish("t", idsOf(1500));
  const outcome = await commit((tx) => tx.events.reschedule({ topic: "t", prefix: "" }, later));
  assert.deepEqual(outcome, ["TOO_LARGE", 0, 0]);
});

test("a reschedule that a full disk refuses does not run again in one step", async (t) => {
  const { lives, db, done, publish, commit, later } = await start(t);
  await publish("t", idsOf(1500));
  const { disk } = lives.node;
  disk.setCapacity(disk.usedBytes + 64 * 2 ** 20);
  const others = await disk.open("others", { mode: "write" });
  await others.truncate((await disk.freeBytes("data")) - 6 * 2 ** 20);
  await lives.advance(2000);
  await done(db.keys.set("noticed", "x"));
  await lives.advance(1000);
  const outcome = await commit((tx) => tx.events.reschedule({ topic: "t", prefix: "" }, later));
  assert.deepEqual(outcome, ["DISK_FULL", 0, 0]);
});
