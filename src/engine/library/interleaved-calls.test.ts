import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { watchGroups } from "../../../test/support/grouped-calls.ts";
import { suspendRuns } from "../../../test/support/suspended-runs.ts";
import { open } from "../open/open.ts";
import type { RemoteTransactionEvents } from "./async-transaction-api.ts";
import { InterleavedCalls } from "./interleaved-calls.ts";

const event = (topic: string, id: string) => ({ topic, id, payload: "1", in: 1e6 });
const topic = "workflow.w";

async function start(t: TestContext) {
  const db = await open(":memory:");
  t.after(() => db.close({ timeoutMs: 0 }));
  return db;
}

/** Makes the commit sort reschedules before cancels. */
async function alternate(events: RemoteTransactionEvents, at: number): Promise<void> {
  for (let n = 0; n < 60; n++) {
    await events.reschedule({ topic: "t", ids: [`a${n}`] }, at);
    await events.cancel({ topic: "t", ids: [`b${n}`] });
  }
}

test("starts between documents and jobs are drafted, also if all topics are new", async (t) => {
  const db = await start(t);
  const applied = watchGroups(t);
  await db.transactAsync(async (tx) => {
    for (let n = 0; n < 100; n++) {
      await tx.bucket("orders").insert({ n });
      await tx.events.publish(event("t", `j${n}`));
      await tx.events.changeRun({
        operation: "startRun",
        request: { topic, id: `r${n}`, input: "1", in: 1e6 },
      });
    }
  });
  assert.deepEqual([applied, (await db.stats()).eventsPending], [[true], 200]);
});

test("reschedules of pending events are grouped between publishes to their topic", async (t) => {
  const db = await start(t);
  const ids = Array.from({ length: 60 }, (_, n) => `a${n}`);
  await db.events.publishBatch(ids.map((id) => event("t", id)));
  const applied = watchGroups(t);
  const at = db.clock.now() + 1e7;
  await db.transactAsync(async ({ events }) => {
    for (const id of ids) {
      await events.reschedule({ topic: "t", ids: [id] }, at);
      await events.publish(event("t", `new ${id}`));
    }
  });
  assert.deepEqual([applied, (await db.events.get("t", "a59"))?.at], [[true], at]);
});

test("the reschedule of a parent does not overtake the cancel that wakes it", async (t) => {
  const db = await start(t);
  const job = { topic: "t", id: "job", input: "1", in: 1e6 };
  const step = { name: "j", kind: "job", state: "waiting", start: job } as const;
  await suspendRuns(db.events, { topic, ids: ["parent"], steps: [step] });
  const at = db.clock.now() + 1e7;
  await db.transactAsync(async ({ events }) => {
    await alternate(events, at);
    await events.cancel({ topic: "t", ids: ["job"] });
    await events.reschedule({ topic, ids: ["parent"] }, at);
  });
  assert.equal((await db.events.get(topic, "parent"))?.at, at);
});

test("a later cancel does not make room in a quota for an earlier publish", async (t) => {
  const db = await start(t);
  await db.events.publish(event("t", "old"));
  await db.limits.set({ kind: "namespaces", name: "global" }, { pendingEvents: 1 });
  const committing = db.transactAsync(async ({ events }) => {
    await alternate(events, db.clock.now());
    await events.publish(event("t", "new"));
    await events.cancel({ topic: "t", ids: ["old"] });
  });
  await assert.rejects(committing, { code: "LIMIT_EXCEEDED" });
});

test("an invalid call undoes the groups that were sorted before it", async (t) => {
  const db = await start(t);
  await db.events.publish(event("t", "b1"));
  const committing = db.transactAsync(async ({ events }) => {
    await events.publish(event("t", "new"));
    await alternate(events, db.clock.now());
    await events.changeRun({
      operation: "signalRun",
      request: { topic, id: "unknown", name: "go", data: "1" },
    });
  });
  await assert.rejects(committing, { code: "NOT_FOUND" });
  const { items } = await db.events.listPending({ topic: "t" });
  assert.deepEqual(
    items.map(({ id }) => id),
    ["b1"],
  );
});

const startRun = (id: string) =>
  ({ operation: "startRun", request: { topic, id, input: "1", in: 1e6 } }) as const;
const cancelRun = (id: string) =>
  ({ operation: "cancelRun", request: { topic, id }, expected: true }) as const;

test("cancels and starts of one workflow are grouped, despite another namespace's quota", async (t) => {
  const db = await start(t);
  await db.namespaces.create("other");
  await db.limits.set({ kind: "namespaces", name: "other" }, { pendingEvents: 1 });
  const ids = Array.from({ length: 100 }, (_, n) => `r${n}`);
  await suspendRuns(db.events, { topic, ids });
  const applied = watchGroups(t);
  await db.transactAsync(async ({ events }) => {
    for (const id of ids) {
      await events.changeRun(cancelRun(id));
      await events.changeRun(startRun(`new ${id}`));
    }
  });
  const { cancelled } = await db.events.countRuns({ topic });
  assert.deepEqual(
    [applied, cancelled, (await db.stats()).eventsPending],
    [[true, true], 100, 100],
  );
});

for (const [limit, isSorted] of [
  [{ pendingEvents: 200, storageBytes: 1e7 }, true],
  [{ pendingEvents: 199 }, false],
] as const) {
  test(`calls are sorted if they fit in any order: ${JSON.stringify(limit)}`, async (t) => {
    const db = await start(t);
    const ids = Array.from({ length: 100 }, (_, n) => `r${n}`);
    for (const id of ids) await db.events.startRun(startRun(id).request);
    await db.limits.set({ kind: "namespaces", name: "global" }, limit);
    const { mock } = t.mock.method(InterleavedCalls.prototype, "apply");
    await db.transactAsync(async ({ events }) => {
      for (const id of ids) {
        await events.changeRun(startRun(`new ${id}`));
        await events.changeRun(cancelRun(id));
      }
    });
    const calls = mock.calls[0]?.this;
    assert.ok(calls instanceof InterleavedCalls);
    const refusals = (await db.limits.list()).filter(({ refused }) => refused > 0);
    assert.deepEqual(
      [calls.isApplied, refusals, (await db.stats()).eventsPending],
      [isSorted, [], 100],
    );
  });
}
