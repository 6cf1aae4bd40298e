import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { waitForIdle } from "../../../../test/support/engine-fixture.ts";
import { openEvents } from "../../../../test/support/open-events.ts";
import { subscribeInbox } from "../../../../test/support/model-inbox.ts";
import type { Delivery } from "../groups/group.ts";

const gone = { kind: "gone", error: "Connection ended" } as const;

test("a member receives no more than its credits, in batches of its batch size", async (t) => {
  const { model, publish, ack } = await openEvents(t);
  const { inbox } = await subscribeInbox(model, { credits: 3, batchSize: 2 });
  await publish("abcdef");
  assert.equal(inbox.take(), "a+b@1 c@1");
  assert.equal(model.dispatcher.inFlightEvents, 3);
  await ack(inbox.idOf(0));
  assert.equal(inbox.take(), "d+e@1");
  await ack(inbox.idOf(1));
  assert.equal(inbox.take(), "f@1");
});

test("members of a group take turns, and no event goes to two of them", async (t) => {
  const { model, publish } = await openEvents(t);
  const one = await subscribeInbox(model);
  const two = await subscribeInbox(model);
  await publish("abcd");
  assert.equal(one.inbox.take(), "a@1 c@1");
  assert.equal(two.inbox.take(), "b@1 d@1");
});

test("a member whose socket is full receives nothing until the socket drains", async (t) => {
  const { model, publish } = await openEvents(t);
  const { inbox, member } = await subscribeInbox(model);
  inbox.hasCapacity = false;
  await publish("abc");
  assert.equal(inbox.take(), "a@1");
  inbox.hasCapacity = true;
  model.consumers.resume(member);
  await waitForIdle();
  assert.equal(inbox.take(), "b@1 c@1");
});

test("a delivery of several events has at most 512 KiB; a larger event goes alone", async (t) => {
  const { model, publish } = await openEvents(t);
  const { inbox } = await subscribeInbox(model, { batchSize: 10 });
  await publish("abc", "x".repeat(200 * 1024));
  assert.equal(inbox.take(), "a+b@1 c@1");
  await publish("de", "x".repeat(600 * 1024));
  assert.equal(inbox.take(), "d@1 e@1");
});

test("when a member disconnects, only its events in progress fail", async (t) => {
  const { model, publish, pass } = await openEvents(t, { retryBackoffMs: 100 });
  const { inbox, member } = await subscribeInbox(model, { batchSize: 2 });
  await publish("abc");
  assert.equal(inbox.take(), "a+b@1 c@1");
  const other = await subscribeInbox(model, { batchSize: 3 });
  assert.equal(other.inbox.take(), "");
  await model.consumers.leave(member, gone);
  await waitForIdle();
  assert.equal(other.inbox.take(), "c@1");
  assert.equal(model.dispatcher.open.find(inbox.idOf(0)), undefined);
  await pass(100);
  // Events that failed together are tried one by one.
  assert.equal(other.inbox.take(), "a@2 b@2");
});

test("a delivery that is not settled in time is closed", async (t) => {
  const { model, publish, pass } = await openEvents(t, { ackTimeoutMs: 500, retryBackoffMs: 100 });
  const { inbox } = await subscribeInbox(model);
  await publish("a");
  await pass(499);
  assert.notEqual(model.dispatcher.open.find(inbox.idOf(0)), undefined);
  await pass(1);
  assert.equal(model.dispatcher.open.find(inbox.idOf(0)), undefined);
  assert.equal(model.dispatcher.inFlightEvents, 0);
  await pass(100);
  assert.equal(inbox.take(), "a@1 a@2");
});

test("the time to acknowledge starts when a handler gets the event", async (t) => {
  const { model, publish, ack, pass } = await openEvents(t, { ackTimeoutMs: 500, maxAttempts: 3 });
  const { inbox } = await subscribeInbox(model, { credits: 100 });
  await publish("abcdefghijklmnopqrst");
  // There are 20 events that take 400 ms each, so the last event waits for 8 s.
  for (let k = 0; k < 20; k++) {
    await pass(400);
    await ack(inbox.idOf(k));
  }
  assert.equal(inbox.take(), Array.from("abcdefghijklmnopqrst", (id) => `${id}@1`).join(" "));
  assert.equal(model.dispatcher.inFlightEvents, 0);
});

test("events sent before an acknowledged event count as started", async (t) => {
  const settings = { ackTimeoutMs: 500, retryBackoffMs: 100 };
  const { model, publish, ack, pass } = await openEvents(t, settings);
  const { inbox } = await subscribeInbox(model);
  await publish("abcd");
  await pass(400);
  await ack(inbox.idOf(2));
  const isOut = (nth: number): boolean => model.dispatcher.open.find(inbox.idOf(nth)) !== undefined;
  await pass(100);
  assert.deepEqual([isOut(0), isOut(1), isOut(3)], [false, true, true]);
  await pass(399);
  assert.equal(isOut(1), true);
  await pass(1);
  assert.equal(isOut(1), false);
});

test("the buffered events of a stuck member move to other members", async (t) => {
  const settings = { ackTimeoutMs: 500, retryBackoffMs: 100 };
  const { model, publish, ack, pass } = await openEvents(t, settings);
  const stuck = await subscribeInbox(model, { credits: 10 });
  await publish("abc");
  const other = await subscribeInbox(model);
  await pass(500);
  assert.equal(other.inbox.take(), "b@1 c@1");
  await pass(100);
  assert.equal(other.inbox.take(), "a@2");
  await publish("de");
  assert.equal(other.inbox.take(), "d@1 e@1", "Nothing for who does not answer");
  assert.equal(stuck.inbox.take(), "a@1 b@1 c@1");
  // The stuck member continues.
  await ack(stuck.inbox.idOf(0));
  await publish("fg");
  assert.equal(stuck.inbox.take(), "f@1");
});

test("a stuck member keeps its buffer until another member joins", async (t) => {
  const { model, publish, pass } = await openEvents(t, { ackTimeoutMs: 500, retryBackoffMs: 100 });
  const { inbox } = await subscribeInbox(model, { credits: 10 });
  await publish("abcd");
  await pass(600);
  assert.equal(inbox.take(), "a@1 b@1 c@1 d@1 a@2");
  const other = await subscribeInbox(model);
  assert.equal(other.inbox.take(), "b@1 c@1 d@1", "The retry of a is in work");
});

test("events buffered behind a hanging handler do not fail with its event", async (t) => {
  const { model, publish, pass, ack } = await openEvents(t, {
    ackTimeoutMs: 500,
    retryBackoffMs: 100,
    maxAttempts: 2,
  });
  const { inbox } = await subscribeInbox(model, { credits: 10 });
  await publish("abc");
  await pass(1400);
  assert.equal(inbox.take(), "a@1 b@1 c@1 a@2", "A failed twice and is dead");
  // The dispatcher must now assume that the consumer dropped the first event and has started "b".
  await pass(1400);
  assert.equal(inbox.take(), "b@2");
  await ack(inbox.idOf(2));
  await pass(400);
  assert.equal(inbox.take(), "");
});

test("a private subscription that never responds becomes watch-only and gets no event twice", async (t) => {
  const { model, publish, pass } = await openEvents(t, { ackTimeoutMs: 500, maxAttempts: 1 });
  const { inbox } = await subscribeInbox(model, { group: undefined, credits: 3 });
  await publish("ab");
  await pass(500);
  await publish("cdefghij");
  await pass(10_000);
  assert.equal(inbox.take(), Array.from("abcdefghij", (id) => `${id}@1`).join(" "));
  assert.equal(model.dispatcher.inFlightEvents, 0);
});

test("a stuck member still gets the events that no other member can take", async (t) => {
  const { model, publish, pass } = await openEvents(t, {
    partitions: 2,
    ackTimeoutMs: 500,
    retryBackoffMs: 100,
  });
  const { inbox } = await subscribeInbox(model, { credits: 50, handlers: 1 });
  const other = await subscribeInbox(model, { partition: 0, credits: 50 });
  await publish("a");
  await publish("bcdefghij");
  await pass(600);
  inbox.take();
  await publish("klmnopqrstuvwxyz");
  const isOfPartition =
    (number: number) =>
    ({ events }: (typeof inbox.deliveries)[number]) => {
      return events[0]?.partition === number;
    };
  assert.ok(inbox.deliveries.slice(-3).every(isOfPartition(1)), "All that is new, of partition 1");
  assert.ok(other.inbox.deliveries.every(isOfPartition(0)));
  assert.ok(inbox.take().length > 0);
});

test("many reports of busy handlers in one turn visit the deliveries only twice", async (t) => {
  const { model, publish, pass } = await openEvents(t, {});
  const { member } = await subscribeInbox(model, { handlers: 10, credits: 10 });
  await publish("abcdefghij");
  const visits = t.mock.method(model.dispatcher, "buffer");
  for (let busy = 1; busy <= 8; busy++) model.dispatcher.occupy(member, busy);
  await pass(0);
  assert.equal(member.inProgress, 2);
  for (let busy = 7; busy >= 0; busy--) model.dispatcher.occupy(member, busy);
  assert.equal(member.inProgress, 10);
  assert.equal(visits.mock.callCount(), 2);
});

test("a handler that is busy with a revoked event is not assumed to start another", async (t) => {
  const settings = { ackTimeoutMs: 500, retryBackoffMs: 10_000 };
  const { model, publish, pass } = await openEvents(t, settings);
  const { inbox, member } = await subscribeInbox(model, { heldIds: [] });
  await publish("ab");
  await pass(500);
  assert.equal(inbox.revocations.length, 1);
  // The consumer replies to the revocation that its handler is still working on "a".
  model.dispatcher.recordResponse(inbox.deliveries[1] as Delivery);
  model.dispatcher.occupy(member, 1);
  await pass(5000);
  assert.equal(inbox.revocations.length, 1);
  model.dispatcher.occupy(member, 0);
  await pass(500);
  assert.equal(inbox.revocations.length, 2);
});

/** Pauses the group while a member that can reconnect runs "a" and has "b" and "c" buffered. */
async function recalled(t: TestContext) {
  const events = await openEvents(t);
  const { model, shard, publish } = events;
  const { inbox, member } = await subscribeInbox(model, { credits: 3, handlers: 1, heldIds: [] });
  await publish("abc");
  assert.equal(inbox.take(), "a@1 b@1 c@1");
  // Ids are created on demand, as when a protocol sends the deliveries.
  for (const nth of [0, 1, 2]) inbox.idOf(nth);
  const pause = async (isPaused: boolean): Promise<void> => {
    await shard.execute((tx) => model.groups.pause(tx, member.group, isPaused));
    model.dispatcher.applyPauseState(member.group);
    await waitForIdle();
  };
  await pause(true);
  assert.deepEqual(inbox.revocations.splice(0), ["It was paused", "It was paused"]);
  await events.ack(inbox.idOf(0));
  return { ...events, inbox, group: member.group, resume: () => pause(false) };
}

test("an extension with a duration returns a recalled event to its member", async (t) => {
  const { model, inbox, resume } = await recalled(t);
  assert.equal(model.responses.extend(inbox.idOf(1), 5000), 5000);
  await resume();
  assert.equal(inbox.take(), "c@1");
  const { running } = await model.changes.changeAll({ topic: "t", ids: ["b"] }, { kind: "cancel" });
  assert.deepEqual([running, inbox.revocations], [1, ["Event was cancelled or moved"]]);
});

test("a recall stands after a check of the lease, or once the event was delivered again", async (t) => {
  const { model, inbox, resume } = await recalled(t);
  assert.throws(() => model.responses.extend(inbox.idOf(1)), { code: "NOT_FOUND" });
  await resume();
  assert.equal(inbox.take(), "b@1 c@1");
  assert.throws(() => model.responses.extend(inbox.idOf(1), 5000), { code: "NOT_FOUND" });
});

test("a recall stands in a group with limits, where another event may have its slot", async (t) => {
  const { model, shard, inbox, group, resume } = await recalled(t);
  await shard.execute((tx) => model.groups.setLimits(tx, group, { concurrency: 1 }));
  model.dispatcher.applyLimits(group);
  await resume();
  assert.equal(inbox.take(), "b@1");
  assert.throws(() => model.responses.extend(inbox.idOf(2), 5000), { code: "NOT_FOUND" });
});

test("a progress report does not undo a recall in a group with limits", async (t) => {
  const { model, shard, inbox, group, resume, ack } = await recalled(t);
  await shard.execute((tx) => model.groups.setLimits(tx, group, { concurrency: 1 }));
  model.dispatcher.applyLimits(group);
  await resume();
  assert.equal(inbox.take(), "b@1");
  const report = (nth: number) => {
    return shard.execute((tx) => model.responses.reportProgress(tx, inbox.idOf(nth), "1"));
  };
  await assert.rejects(report(2), { code: "NOT_FOUND" });
  await ack(inbox.idOf(3));
  assert.equal(inbox.take(), "c@1");
  await report(4);
});

test("a failure after a recall in a group with limits uses no attempt", async (t) => {
  const { model, shard, inbox, group, resume } = await recalled(t);
  await shard.execute((tx) => model.groups.setLimits(tx, group, { concurrency: 2 }));
  model.dispatcher.applyLimits(group);
  const id = inbox.idOf(1);
  const commit = shard.execute((tx) => model.responses.settleIn(tx, id, { ok: true }));
  await assert.rejects(commit, { code: "NOT_FOUND" });
  await model.responses.settle(id, { ok: false, error: "The commit has failed", delayMs: 0 });
  await resume();
  assert.equal(inbox.take(), "b@1 c@1");
});
