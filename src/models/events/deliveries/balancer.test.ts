import assert from "node:assert/strict";
import { test } from "node:test";
import { openEvents } from "../../../../test/support/open-events.ts";
import { subscribeInbox } from "../../../../test/support/model-inbox.ts";

test("members that specify no credits gradually receive all events", async (t) => {
  const { model, publish, pass } = await openEvents(t);
  const members = await Promise.all(
    [1, 2].map(() => subscribeInbox(model, { credits: undefined, batchSize: 1 })),
  );
  // The second round makes exactly the maximum number of deliveries for one tick.
  for (let batch = 0; batch < 10; batch++) {
    const letters = Array.from({ length: 40 }, (_, k) => 256 + batch * 40 + k);
    await publish(String.fromCodePoint(...letters));
  }
  assert.equal(members[0]?.inbox.deliveries.length, 4);
  await pass(3000);
  const handed = members.flatMap(({ inbox }) => inbox.deliveries);
  assert.equal(handed.length, 400);
});

test("events buffered by a busy member move to an idle member", async (t) => {
  const { model, publish, ack, pass } = await openEvents(t, { ackTimeoutMs: 60_000 });
  const ours = { heldIds: [], credits: undefined };
  const busy = await subscribeInbox(model, ours);
  model.consumers.allow(busy.member, 4);
  await publish("abcd");
  assert.equal(busy.inbox.take(), "a@1 b@1 c@1 d@1");
  const free = await subscribeInbox(model, ours);
  model.consumers.allow(free.member, 4);
  await pass(900);
  assert.equal(free.inbox.take(), "");
  await pass(200);
  assert.equal(free.inbox.take(), "b@1 c@1 d@1");
  assert.deepEqual(busy.inbox.revocations, Array(3).fill("Another consumer was free"));
  await publish("e");
  assert.deepEqual([busy.inbox.take(), free.inbox.take()], ["", "e@1"]);
  await ack(busy.inbox.idOf(0));
  await publish("f");
  assert.equal(busy.inbox.take(), "f@1");
});

test("a member that is busy for a long time gets no events that others could handle", async (t) => {
  const { model, publish, pass } = await openEvents(t, { ackTimeoutMs: 60_000 });
  const busy = await subscribeInbox(model, { credits: undefined });
  await publish("abcdefghij");
  assert.equal(busy.inbox.take(), "a@1 b@1 c@1 d@1");
  await pass(500);
  model.responses.extend(busy.inbox.idOf(0), 60_000);
  await pass(10_000);
  assert.equal(busy.inbox.take(), "");
  const free = await subscribeInbox(model, { credits: undefined });
  assert.equal(free.inbox.take(), "e@1 f@1 g@1 h@1");
});
