import assert from "node:assert/strict";
import { test } from "node:test";
import {
  busyFor,
  dayMs,
  ignoreFailures,
  openLibrary,
} from "../../../../test/support/library-database.ts";

const cases = [
  [{}, ["9 at 11500"]],
  [{ maxWaitMs: 4500 }, ["4 at 4500", "9 at 9500"]],
  [{ keepTime: true }, ["2 at 2500", "5 at 5500", "8 at 8500", "9 at 11500"]],
] as const;

for (const [options, expected] of cases) {
  test(`an edit each second is debounced with ${JSON.stringify(options)}`, async (t) => {
    const { events, clock } = await openLibrary(t);
    const start = clock.now();
    const runs: string[] = [];
    events.work({ topic: "t" }, ({ payload }) => runs.push(`${payload} at ${clock.now() - start}`));
    for (let payload = 0; payload < 10; payload++) {
      const event = { topic: "t", id: "a", in: 2500, payload };
      await events.publish(event, { replace: "unless-running", ...options });
      await clock.advance(1000);
    }
    await clock.advance(dayMs);
    assert.deepEqual(runs, expected);
  });
}

test("debounce options require replace, and an invalid event does not fail the others", async (t) => {
  const { events } = await openLibrary(t);
  const event = { topic: "t", id: "a", payload: "x" };
  await assert.rejects(events.publish(event, { keepTime: true }), /keepTime needs replace/);
  const options = { replace: true, maxWaitMs: 5 };
  const { published, errors } = await events.publishBatch([{ ...event, id: "" }, event], options);
  assert.deepEqual([published, errors.map(({ index }) => index)], [1, [0]]);
});

test("an event replaces one that the same transaction has published", async (t) => {
  const db = await openLibrary(t);
  await db.transact((tx) => {
    for (const payload of ["one", "two"]) {
      tx.events.publish({ topic: "t", id: "a", in: 1000, payload }, { replace: true });
    }
  });
  const { items } = await db.events.listPending({ topic: "t" });
  assert.deepEqual(
    items.map(({ payload }) => String(payload)),
    ["two"],
  );
});

test("an event that becomes due during its operation is not mistaken for finished", async (t) => {
  const db = await openLibrary(t);
  await db.events.createGroup("workers", "t");
  await db.events.publish({ topic: "t", id: "moved", in: dayMs, payload: "x" });
  await db.transact((tx) => {
    db.clock.step(5);
    tx.events.publish({ topic: "t", id: "new", at: tx.now + 1, payload: "x" });
    tx.events.reschedule({ topic: "t", ids: ["moved"] }, tx.now + 1);
  });
  await db.clock.advance(0);
  assert.equal(await db.events.cancel({ topic: "t", ids: ["new", "moved"] }), 2);
});

test("each event of a debounced list keeps the time of its own pending predecessor", async (t) => {
  const { events, clock } = await openLibrary(t);
  await events.configureTopic("t", { partitions: 1 });
  const start = clock.now();
  const publish = (delays: Readonly<Record<string, number>>) => {
    const list = Object.entries(delays).map(([id, ms]) => ({
      topic: "t",
      id,
      in: ms,
      payload: id,
    }));
    return events.publishBatch(list, { replace: true, keepTime: true });
  };
  const runs: string[] = [];
  events.work({ topic: "t" }, ({ id }) => runs.push(`${id} at ${clock.now() - start}`));
  await publish({ a: 2000, b: 2000, done: 500, c: 2000, d: 3000 });
  await clock.advance(1000);
  await publish({ a: 9000, b: 9000, done: 9000, c: 9000, d: 9000 });
  await clock.advance(dayMs);
  const kept = ["a at 2000", "b at 2000", "c at 2000", "d at 3000"];
  assert.deepEqual(runs, ["done at 500", ...kept, "done at 10000"]);
});

for (const [options, expected] of cases) {
  for (const cause of ["a retry", "an idle group", "a paused group"]) {
    test(`an event that waits for ${cause} does not hasten edits with ${JSON.stringify(options)}`, async (t) => {
      const { events, clock } = await openLibrary(t);
      await events.configureTopic("t", { retryBackoffMs: 60_000, maxAttempts: 2 });
      if (cause !== "a retry") await events.createGroup("other", "t");
      if (cause === "a paused group") {
        await events.pauseGroup("other", "t", true);
        events.work({ topic: "t", group: "other" }, () => {});
      }
      const start = clock.now();
      const runs: string[] = [];
      events.work({ topic: "t", ...ignoreFailures }, ({ payload }) => {
        runs.push(`${payload} at ${clock.now() - start}`);
        if (cause === "a retry") throw new Error("No");
      });
      for (let payload = 0; payload < 10; payload++) {
        const event = { topic: "t", id: "a", in: 2500, payload };
        await events.publish(event, { replace: "unless-running", ...options });
        await clock.advance(1000);
      }
      await clock.advance(10_000);
      assert.deepEqual(runs, expected);
    });
  }
}

for (const options of [{ maxWaitMs: 3000 }, { keepTime: true }]) {
  test(`an edit with ${JSON.stringify(options)} starts no new wait for a slower group`, async (t) => {
    const db = await openLibrary(t);
    const { events, clock } = db;
    const runs: string[] = [];
    events.work({ topic: "t", group: "fast" }, () => {});
    events.work({ topic: "t", group: "slow", concurrency: 1 }, async ({ payload }) => {
      runs.push(String(payload));
      await busyFor(db, 3200);
    });
    const edit = (payload: string) => {
      const event = { topic: "t", id: "a", in: 2500, payload };
      return events.publish(event, { replace: "unless-running", ...options });
    };
    await events.publish({ topic: "t", id: "b", payload: "long" });
    await edit("old");
    await clock.advance(3000);
    await edit("new");
    await clock.advance(300);
    assert.deepEqual(runs, ["long", "new"]);
    await clock.advance(3200);
  });
}
