import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture, waitForIdle } from "../../../../test/support/engine-fixture.ts";
import { EventsShard } from "../../../../test/support/events-shard.ts";
import { subscribeInbox } from "../../../../test/support/model-inbox.ts";
import { hasCode } from "../../../../test/support/test-shard.ts";
import { CronosError } from "../../../base/errors.ts";
import { readDeadLetters } from "../groups/dead-letters.ts";
import type { TopicSettings } from "../topics/topic.ts";
import { OPERATION_OUTCOMES } from "./delivery-outcome-writer.ts";

/** Creates a topic with these events and delivers them one by one to a single member. */
async function handedOut(t: TestContext, ids: string, settings: Partial<TopicSettings> = {}) {
  const events = await EventsShard.open({ partitions: 1, ...settings });
  t.after(() => events.close());
  const { model, clock, shard, log } = events;
  const at = clock.now();
  await events.publish(Array.from(ids, (id) => ({ topic: "t", id, at, payload: "p" })));
  const { inbox, member } = await subscribeInbox(model);
  const pass = async (ms: number): Promise<void> => {
    await clock.advance(ms);
    await waitForIdle();
  };
  return { model, shard, log, inbox, group: member.group, pass };
}

const ok = { ok: true } as const;
const failed = { ok: false, error: "hurt" } as const;

test("settle() resolves with the offset before which all events are settled", async (t) => {
  const { model, inbox } = await handedOut(t, "abc");
  assert.equal(await model.responses.settle(inbox.idOf(1), ok), 0);
  assert.equal(await model.responses.settle(inbox.idOf(0), ok), 2);
  assert.equal(await model.responses.settle(inbox.idOf(2), ok), 3);
});

test("settle() accepts a delivery once, and only while it is open", async (t) => {
  const { model, inbox } = await handedOut(t, "a");
  const first = model.responses.settle(inbox.idOf(0), ok);
  await assert.rejects(model.responses.settle(inbox.idOf(0), ok), hasCode("NOT_FOUND"));
  await first;
  await assert.rejects(model.responses.settle(inbox.idOf(0), failed), hasCode("NOT_FOUND"));
  await assert.rejects(model.responses.settle("unknown", ok), hasCode("NOT_FOUND"));
});

test("the outcomes of one tick are stored in one log record", async (t) => {
  const { model, inbox, log } = await handedOut(t, "abcdefgh");
  const before = log.head;
  const settled = inbox.deliveries.map(({ deliveryId }) => model.responses.settle(deliveryId, ok));
  assert.deepEqual(
    await Promise.all(settled),
    Array.from(settled, () => 8),
  );
  assert.equal(log.head - before, 1);
});

test("a failed event is retried with a doubling backoff, and then becomes a dead letter", async (t) => {
  const { model, shard, inbox, group, pass } = await handedOut(t, "ab", {
    maxAttempts: 3,
    retryBackoffMs: 100,
  });
  assert.equal(inbox.take(), "a@1 b@1");
  assert.equal(await model.responses.settle(inbox.idOf(0), failed), 1);
  for (const [nth, backoff] of [
    [2, 100],
    [3, 200],
  ] as const) {
    await pass(backoff - 1);
    assert.equal(inbox.take(), "");
    await pass(1);
    assert.equal(inbox.take(), `a@${nth}`);
    await model.responses.settle(inbox.idOf(nth), { ok: false, error: `hurt ${nth}` });
  }
  assert.equal(group.deadLetters, 1);
  const filter = { topic: group.topic, groupId: group.id, ids: undefined };
  const { letters } = readDeadLetters(shard.tip, filter, { after: undefined, limit: 9 });
  const shown = letters.map(({ offset, failed: { failures, error } }) => [offset, failures, error]);
  assert.deepEqual(shown, [[0, 3, "hurt 3"]]);
  await pass(1_000_000);
  assert.equal(group.deadLetters, 2);
});

test("cancelled events that are skipped while writes are refused are finished later", async (t) => {
  const db = await EngineFixture.start(t);
  await db.events.createGroup("g", "t");
  await db.publishRange(0, 3);
  const inbox = await db.subscribe({ credits: 1, handlers: 1 });
  await db.events.cancel({ topic: "t", ids: ["e1", "e2"] });
  const { shard } = db.engine.shardParts;
  const acknowledged = inbox.ackAll();
  await new Promise<void>((resolve) => db.clock.soon(resolve));
  const refusal = t.mock.method(shard, "run", () => {
    throw new CronosError("OVERLOADED", "The log is too far behind");
  });
  await acknowledged;
  await db.advance(3000);
  assert.ok(refusal.mock.callCount() > 0);
  refusal.mock.restore();
  await db.advance(3000);
  const { groups, catalog } = db.engine.shardParts.topics.model;
  const at = groups.get(catalog.get("t"), "g").partitions.get(0);
  assert.deepEqual([at?.lag, at?.committedOffset, inbox.ids], [0, 3, []]);
});

for (const isClosed of [false, true]) {
  test(`outcomes beyond a turn wait for ${isClosed ? "a close" : "the next turn"}`, async (t) => {
    const count = OPERATION_OUTCOMES + 100;
    const events = await EventsShard.open({ partitions: 1, maxAttempts: 1 });
    t.after(() => events.close());
    const { model, clock } = events;
    const event = { topic: "t", at: clock.now(), payload: "p" };
    await events.publish(Array.from({ length: count }, (_, n) => ({ ...event, id: `e${n}` })));
    const { inbox, member } = await subscribeInbox(model, { credits: count });
    await clock.advance(1);
    let ms = clock.monotonic();
    const slow = t.mock.method(clock, "monotonic", () => (ms += 10));
    const stored = inbox.deliveries.map((it) => model.responses.settle(it.deliveryId, failed));
    await new Promise<void>((resolve) => clock.soon(resolve));
    assert.equal(member.group.deadLetters, OPERATION_OUTCOMES);
    if (isClosed) {
      model.close();
      assert.equal(member.group.deadLetters, count);
    }
    await Promise.all(stored);
    slow.mock.restore();
    assert.equal(member.group.deadLetters, count);
  });
}
