import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { waitForIdle } from "../../../../test/support/engine-fixture.ts";
import { EventsShard } from "../../../../test/support/events-shard.ts";
import { subscribeInbox } from "../../../../test/support/model-inbox.ts";
import { openEvents } from "../../../../test/support/open-events.ts";
import { hasCode } from "../../../../test/support/test-shard.ts";

const topic = "t";
const cancel = { kind: "cancel" } as const;

async function handedOut(t: TestContext, batchSize: number) {
  const db = await EventsShard.open({ partitions: 1, retryBackoffMs: 100 });
  t.after(() => db.close());
  const { model, clock } = db;
  const at = clock.now();
  await db.publish(Array.from("abc", (id) => ({ topic, id, at, payload: id })));
  const { inbox } = await subscribeInbox(model, { batchSize, handlers: 10 });
  const pass = async (ms: number): Promise<void> => {
    await clock.advance(ms);
    await waitForIdle();
  };
  return { db, model, inbox, pass };
}

test("a cancelled event is not redelivered with the other events of its delivery", async (t) => {
  const { model, inbox, pass } = await handedOut(t, 3);
  assert.equal(inbox.take(), "a+b+c@1");
  const counts = await model.changes.changeAll({ topic, ids: ["b"] }, cancel);
  assert.equal(counts.running, 1);
  assert.deepEqual(inbox.revocations, []);
  await model.responses.settle(inbox.idOf(0), { ok: false, error: "no" });
  await pass(200);
  assert.equal(inbox.take(), "a@2 c@2");
});

test("a cancelled event is revoked from its consumer, whose response is ignored", async (t) => {
  const { model, inbox, pass } = await handedOut(t, 1);
  assert.equal(inbox.take(), "a@1 b@1 c@1");
  await model.changes.changeAll({ topic, ids: ["b"] }, cancel);
  assert.deepEqual(inbox.revocations, ["Event was cancelled or moved"]);
  for (const ok of [true, false]) {
    const outcome = ok ? { ok } : { ok, error: "no" };
    await assert.rejects(model.responses.settle(inbox.idOf(1), outcome), hasCode("NOT_FOUND"));
  }
  await pass(100_000);
  assert.doesNotMatch(inbox.take(), /b/);
});

test("an earlier acknowledgement takes effect even if it is not stored yet", async (t) => {
  const { model, inbox } = await handedOut(t, 1);
  const acknowledged = model.responses.settle(inbox.idOf(0), { ok: true });
  const counts = await model.changes.changeAll({ topic, ids: ["a"] }, cancel);
  assert.deepEqual([counts.changed, counts.finished], [0, 1]);
  await acknowledged;
});

test("a failed reschedule leaves the event with its consumer", async (t) => {
  const { db, model, inbox } = await handedOut(t, 1);
  const failure = new Error("Undone");
  const change = { kind: "reschedule", at: db.clock.now() + 1000 } as const;
  const undone = db.shard.execute((tx) => {
    assert.equal(model.changes.change(tx, { topic, ids: ["a"] }, change).running, 1);
    throw failure;
  });
  await assert.rejects(undone, failure);
  assert.equal(await model.changes.stateOf(topic, "a"), "running");
  assert.deepEqual(inbox.revocations, []);
  await model.responses.settle(inbox.idOf(0), { ok: true });
});

test("a change by prefix counts no finished events", async (t) => {
  const { model, shard, publish, ack } = await openEvents(t);
  const { inbox } = await subscribeInbox(model);
  const selector = { topic, prefix: "" };
  await publish("ab");
  await ack(inbox.idOf(1));
  const atomic = await shard.execute((tx) => model.changes.change(tx, selector, cancel));
  await publish("cd");
  await ack(inbox.idOf(3));
  const stepped = await model.changes.changeAll(selector, cancel);
  assert.deepEqual([atomic.changed, atomic.finished], [1, 0]);
  assert.deepEqual([stepped.changed, stepped.finished], [1, 0]);
});
