import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { waitForIdle } from "../../../test/support/engine-fixture.ts";
import { EventsShard } from "../../../test/support/events-shard.ts";
import { subscribeInbox } from "../../../test/support/model-inbox.ts";
import { hasCode } from "../../../test/support/test-shard.ts";
import { CronosError } from "../../base/errors.ts";
import { finishSteps } from "../../base/steps.ts";
import { encodeGroupPosition } from "./topics/position.ts";

const gone = { kind: "gone", error: "Connection ended" } as const;

async function opened(t: TestContext) {
  const events = await EventsShard.open({ partitions: 1 });
  t.after(() => events.close());
  const { model, shard, clock, log } = events;
  const publish = async (id: string, delayMs = 0): Promise<number> => {
    const at = clock.now() + delayMs;
    const [place] = await events.publish([{ topic: "t", id, at, payload: "p" }]);
    await waitForIdle();
    return place?.offset ?? -1;
  };
  const pass = async (ms: number): Promise<void> => {
    await clock.advance(ms);
    await waitForIdle();
  };
  return { model, shard, log, publish, pass };
}

test("an event is delivered to every group when it is due", async (t) => {
  const { model, publish, pass } = await opened(t);
  const one = await subscribeInbox(model, { group: "one" });
  const two = await subscribeInbox(model, { group: "two" });
  await publish("a", 100);
  await pass(99);
  assert.equal(one.inbox.take() + two.inbox.take(), "");
  await pass(1);
  assert.deepEqual([one.inbox.take(), two.inbox.take()], ["a@1", "a@1"]);
});

test("a stored position beyond the end of a topic skips no events after a restart", async (t) => {
  const { model, shard, publish } = await opened(t);
  await publish("a");
  const { inbox, member } = await subscribeInbox(model, { from: "latest" });
  const at = member.group.partitions.get(0);
  assert.ok(at);
  const position = { ...at.position(), sequence: 0, offset: 50, offsetMin: 50 };
  shard.run((tx) => tx.put(at.key, encodeGroupPosition(position)));
  await model.consumers.leave(member, gone);
  // Restart twice, to check that events published between the restarts are not skipped either.
  finishSteps(model.load())();
  await publish("b");
  finishSteps(model.load())();
  await publish("c");
  assert.equal(inbox.take(), "");
  assert.equal((await subscribeInbox(model)).inbox.take(), "b@1 c@1");
});

test("a group without a name ends with its subscription", async (t) => {
  const { model } = await opened(t);
  const { member } = await subscribeInbox(model, { group: undefined });
  assert.equal([...model.allGroups()].length, 1);
  await model.consumers.leave(member, gone);
  assert.equal([...model.allGroups()].length, 0);
});

test("a subscription replaces an earlier one with the same id, and gets its events", async (t) => {
  const { model, publish, pass } = await opened(t);
  const first = await subscribeInbox(model, { subscriptionId: "s" });
  await publish("a");
  assert.equal(first.inbox.take(), "a@1");
  await publish("b");
  const second = await subscribeInbox(model, { subscriptionId: "s" });
  assert.deepEqual(first.inbox.reasons, ["Subscription s was opened again"]);
  assert.equal(second.inbox.take(), "b@1");
  await pass(1000);
  assert.equal(second.inbox.take(), "a@2");
});

test("seek() revokes open deliveries and redelivers their events as first attempts", async (t) => {
  const { model, publish } = await opened(t);
  const { inbox, member } = await subscribeInbox(model);
  await publish("a");
  await publish("b");
  await model.responses.settle(inbox.idOf(0), { ok: true });
  assert.equal(inbox.take(), "a@1 b@1");
  await model.consumers.seek(member.group, undefined, "earliest");
  await waitForIdle();
  assert.equal(inbox.take(), "a@1 b@1");
  await assert.rejects(model.responses.settle(inbox.idOf(1), { ok: true }), hasCode("NOT_FOUND"));
});

test("members receive the reason why their group ends", async (t) => {
  const { model, shard } = await opened(t);
  const g = await subscribeInbox(model, { group: "g" });
  const h = await subscribeInbox(model, { group: "h", topic: "other" });
  const i = await subscribeInbox(model, { group: "i", topic: "third" });
  await model.consumers.removeGroup(g.member.group);
  const moved = model.consumers.seek(g.member.group, undefined, "latest");
  await assert.rejects(moved, hasCode("NOT_FOUND"));
  await shard.execute((tx) => model.catalog.remove(tx, "other"));
  model.close();
  assert.deepEqual(
    [g, h, i].flatMap(({ inbox }) => inbox.reasons),
    ["Group g was deleted", "Topic other was deleted", "Database is closing"],
  );
});

test("the ids and offsets of a publish that could not be stored are forgotten", async (t) => {
  const { model, log, publish, pass } = await opened(t);
  const { inbox } = await subscribeInbox(model);
  assert.equal(await publish("a"), 0);
  log.failNext(new CronosError("IO", "Disk is gone"));
  await assert.rejects(publish("b"), hasCode("IO"));
  await pass(1000);
  assert.equal(await publish("b"), 1);
  // A handler keeps the event that it is running.
  assert.equal(inbox.take(), "a@1 b@1");
  assert.equal(await model.responses.settle(inbox.idOf(0), { ok: true }), 1);
});
