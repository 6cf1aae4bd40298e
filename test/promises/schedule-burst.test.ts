/** A schedule does not lose a run because many others are due at the same time. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture } from "../support/engine-fixture.ts";
import { latch } from "../support/library-database.ts";

const minute = 60_000;
const names = ["a", "b", "c", "d", "e", "f"];
const input = { topic: "t", cron: "* * * * *", payload: "x", missed: "skip" } as const;

/** Resolves after the first run of a burst in which each operation takes `operationMs`. */
async function startBurst(t: TestContext, operationMs: number): Promise<EngineFixture> {
  const db = await EngineFixture.start(t);
  for (const name of names) await db.events.schedule({ ...input, name });
  const { shard } = db.engine.shardParts;
  const run = shard.run.bind(shard);
  const begun = latch();
  const slowRun = (...args: Parameters<typeof run>) => {
    db.clock.step(operationMs);
    begun.open();
    return run(...args);
  };
  t.mock.method(shard, "run", slowRun, { times: names.length });
  db.clock.step(minute - (db.now % minute));
  await begun.opened;
  return db;
}

async function runsOf(db: EngineFixture): Promise<number[]> {
  await db.advance(100);
  return (await db.events.listSchedules("t")).map(({ runs }) => runs);
}

test("a new definition follows a run that waits in a burst", async (t) => {
  const db = await startBurst(t, 10);
  await Promise.all(names.map((name) => db.events.schedule({ ...input, name, cron: "0 0 1 1 *" })));
  assert.deepEqual(await runsOf(db), [1, 1, 1, 1, 1, 1]);
});

test("a run that waits in a burst does not count as missed", async (t) => {
  const db = await startBurst(t, 2000);
  assert.deepEqual(await runsOf(db), [1, 1, 1, 1, 1, 1]);
});
