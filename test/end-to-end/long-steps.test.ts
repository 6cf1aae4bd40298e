/** An embedded database names its operations that hold the thread. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { open } from "../../src/index.ts";
import { machineClock } from "../../src/ports/real-clock.ts";
import { nextUpkeepSlice } from "../../src/ports/scheduler.ts";
import { areStepsTimed } from "../../src/ports/step-timer.ts";
import { OperationTransaction } from "../../src/shard/operation.ts";

async function start(t: TestContext) {
  const time = { elapsed: 0, worked: 0 };
  t.mock.method(machineClock, "monotonic", () => time.elapsed);
  t.mock.method(machineClock as Required<typeof machineClock>, "threadMs", () => time.worked);
  const lines: string[] = [];
  const db = await open(":memory:", { info: (line) => lines.push(line), warn: assert.fail });
  t.after(() => db.close());
  const work = (): void => {
    time.elapsed += 200;
    time.worked += 200;
  };
  return { db, time, work, logged: () => nextTurn(lines) };
}

test("a long synchronous transaction is reported once a minute", async (t) => {
  const { db, work, logged } = await start(t);
  for (const ms of [0, 0, 60_000]) {
    await db.clock.advance(ms);
    await db.transact(work);
    await logged();
  }
  const line = "A synchronous transaction held the thread for 200 ms, so due events had to wait";
  assert.deepEqual(await logged(), [line, `${line} (and 1 more since the last such line)`]);
  await db.close();
  assert.equal(areStepsTimed(), false);
});

test("long calls and commits are reported by name", async (t) => {
  const { db, work, logged } = await start(t);
  const { prototype } = OperationTransaction;
  const { checkEnd } = prototype;
  t.mock.method(prototype, "checkEnd", function (this: OperationTransaction) {
    work();
    checkEnd.call(this);
  });
  await db.keys.set("k", 1);
  await db.bucket("b").updateOne({}, { $set: { v: 1 } }, { upsert: true });
  await db.events.publish({ topic: "t", id: "a", payload: "x" });
  await db.transact(async (tx) => tx.keys().set("k", 2));
  assert.deepEqual(
    (await logged()).map((line) => line.split(" held")[0]),
    ["keys.set()", "bucket().updateOne()", "events.publish()", "The commit of a transaction"],
  );
});

test("a long slice of background work is reported", async (t) => {
  const { work, logged } = await start(t);
  await nextUpkeepSlice(machineClock, "retention").then(work);
  assert.deepEqual(await logged(), [
    "Background work (retention) held the thread for 200 ms, so due events had to wait",
  ]);
});

test("neither the application's code nor a busy machine is reported", async (t) => {
  const { db, time, work, logged } = await start(t);
  await db.keys.get("k").then(work);
  await db.bucket("b").insertOne({}).then(work);
  await db.bucket("b").find().toArray().then(work);
  await db.transact(async (tx) => {
    work();
    await tx.keys().set("k", 1);
    work();
  });
  work();
  db.events.work({ topic: "t" }, work);
  db.clock.after(0, work);
  await db.clock.advance(0);
  await db.events.publish({ topic: "t", id: "a", payload: "x" });
  await db.clock.advance(1);
  await db.transact(() => void (time.elapsed += 500));
  assert.deepEqual([await logged(), time.worked], [[], 8 * 200]);
});
