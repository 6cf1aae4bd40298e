import assert from "node:assert/strict";
import { test } from "node:test";
import { EventsShard } from "../../../../test/support/events-shard.ts";
import { subscribeInbox } from "../../../../test/support/model-inbox.ts";

const topic = "t";

test("with several groups, an event has the state of the group that is most active on it", async (t) => {
  const db = await EventsShard.open({ partitions: 1, maxAttempts: 1 });
  t.after(() => db.close());
  const { model } = db;
  await db.publish([{ topic, id: "a", at: db.clock.now(), payload: "x" }]);
  const state = () => model.changes.stateOf(topic, "a");
  assert.equal(await state(), "ready");

  const first = await subscribeInbox(model, { group: "first" });
  assert.equal(await state(), "running");
  await model.responses.settle(first.inbox.idOf(0), { ok: true });
  assert.equal(await state(), "acknowledged");

  const second = await subscribeInbox(model, { group: "second" });
  assert.equal(await state(), "running");
  await model.responses.settle(second.inbox.idOf(0), { ok: false, error: "no" });
  assert.equal(await state(), "dead");

  // A private subscription does not change the state.
  await subscribeInbox(model, { group: undefined });
  assert.equal(await state(), "dead");
});

test("an event in a consumer's buffer is not running", async (t) => {
  const db = await EventsShard.open({ partitions: 1 });
  t.after(() => db.close());
  const at = db.clock.now();
  await db.publish(["a", "b"].map((id) => ({ topic, id, at, payload: "x" })));
  await subscribeInbox(db.model, { handlers: 1 });
  assert.equal(await db.model.changes.stateOf(topic, "a"), "running");
  assert.equal(await db.model.changes.stateOf(topic, "b"), "ready");
});
