/** A schedule can skip runs while its previous run is unfinished. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../support/engine-fixture.ts";

const topic = "t";
const minute = 60_000;

test("runs are skipped while the previous one is waiting, running, retrying or rescheduled", async (t) => {
  const settings = { maxAttempts: 2, retryBackoffMs: 3 * minute };
  const db = await EngineFixture.start(t, { topic: settings });
  const cron = "@every 1m";
  await db.events.schedule({ topic, name: "s", cron, payload: "x", overlap: "skip" });
  const runs = async (): Promise<number> => (await db.events.listSchedules(topic))[0]?.runs ?? 0;
  await db.advance(5 * minute);
  assert.equal(await runs(), 1, "Nobody took the first one");
  let works = 0;
  const worker = db.events.work({ topic, onFailure: () => {} }, async ({ attempt }) => {
    works++;
    await new Promise<void>((resolve) => db.clock.after(2.5 * minute, resolve));
    if (attempt === 1) throw new Error("Not yet");
  });
  // The run works for 2.5 minutes, waits for 3, and works for another 2.5.
  await db.advance(7.9 * minute);
  assert.deepEqual([await runs(), works], [1, 2]);
  await db.advance(1.2 * minute);
  assert.deepEqual([await runs(), works], [2, 3]);
  const closed = worker.close();
  await db.advance(3 * minute);
  await closed;
  assert.equal(await runs(), 2);
  await db.events.reschedule({ topic, prefix: "s@" }, db.now + 20 * minute);
  await db.advance(10 * minute);
  assert.equal(await runs(), 2, "It is still to come");
  await db.events.cancel({ topic, prefix: "s@" });
  await db.advance(2 * minute);
  assert.equal(await runs(), 3);
});
