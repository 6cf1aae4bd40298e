import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { waitForIdle } from "../../../../test/support/engine-fixture.ts";
import { EventsShard } from "../../../../test/support/events-shard.ts";
import { subscribeInbox } from "../../../../test/support/model-inbox.ts";
import { openEvents } from "../../../../test/support/open-events.ts";
import { hasCode } from "../../../../test/support/test-shard.ts";
import type { TopicSettings } from "../topics/topic.ts";
import { REMOVALS_PER_SLICE } from "./consumers.ts";

const ok = { ok: true } as const;
const failed = { ok: false, error: "hurt" } as const;
const gone = { kind: "gone", error: "Connection ended" } as const;

async function opened(t: TestContext, settings: Partial<TopicSettings> = {}) {
  const events = await EventsShard.open({ partitions: 1, retryBackoffMs: 100, ...settings });
  t.after(() => events.close());
  const { model, clock } = events;
  const publish = async (ids: string): Promise<void> => {
    const at = clock.now();
    await events.publish(Array.from(ids, (id) => ({ topic: "t", id, at, payload: "p" })));
    await waitForIdle();
  };
  const pass = async (ms: number): Promise<void> => {
    await clock.advance(ms);
    await waitForIdle();
  };
  return { consumers: model.consumers, responses: model.responses, model, publish, pass };
}

test("settle() accepts a delivery id for as long as its event is not settled", async (t) => {
  const { model, consumers, responses, publish, pass } = await opened(t, { ackTimeoutMs: 500 });
  const { inbox, member } = await subscribeInbox(model);
  await publish("abc");
  await pass(500);
  // This event is waiting for its retry.
  await responses.settle(inbox.idOf(0), ok);
  await consumers.leave(member, gone);
  // This event is back in the queue, and was never delivered to another consumer.
  await responses.settle(inbox.idOf(2), ok);
  await assert.rejects(responses.settle(inbox.idOf(2), ok), hasCode("NOT_FOUND"));
  await assert.rejects(responses.settle(inbox.idOf(1), failed), hasCode("NOT_FOUND"));
  await pass(1000);
  const other = await subscribeInbox(model);
  assert.equal(other.inbox.take(), "b@2");
  // Another consumer has this event, and is notified.
  await responses.settle(inbox.idOf(1), ok);
  assert.deepEqual(other.inbox.revocations, ["Another consumer acknowledged the event"]);
  await assert.rejects(responses.settle(other.inbox.idOf(0), ok), hasCode("NOT_FOUND"));
});

test("a late acknowledgement of the last attempt removes the dead letter", async (t) => {
  const { model, responses, publish, pass } = await opened(t, {
    ackTimeoutMs: 500,
    maxAttempts: 1,
  });
  const { inbox } = await subscribeInbox(model);
  await publish("a");
  await pass(500);
  const group = [...model.allGroups()].find(({ name }) => name === "g");
  await assert.rejects(responses.settle(inbox.idOf(0), failed), hasCode("NOT_FOUND"));
  assert.equal(group?.deadLetters, 1);
  await responses.settle(inbox.idOf(0), ok);
  assert.equal(group?.deadLetters, 0);
  await assert.rejects(responses.settle(inbox.idOf(0), ok), hasCode("NOT_FOUND"));
});

test("an event that a consumer rejected stays rejected", async (t) => {
  const { model, responses, publish } = await opened(t, { maxAttempts: 1 });
  const { inbox } = await subscribeInbox(model);
  await publish("a");
  await responses.settle(inbox.idOf(0), failed);
  await assert.rejects(responses.settle(inbox.idOf(0), ok), hasCode("NOT_FOUND"));
});

test("a refused late response does not make a retry run early", async (t) => {
  const { model, responses, publish, pass } = await opened(t);
  const { inbox } = await subscribeInbox(model);
  await publish("a");
  await responses.settle(inbox.idOf(0), { ...failed, delayMs: 500 });
  await pass(100);
  assert.throws(() => responses.extend(inbox.idOf(0)), hasCode("NOT_FOUND"));
  await pass(399);
  assert.equal(inbox.take(), "a@1");
  await pass(2);
  assert.equal(inbox.take(), "a@2");
});

test("extend() gives the handler more time, counted from now", async (t) => {
  const { model, responses, publish, pass } = await opened(t, { ackTimeoutMs: 500 });
  const { inbox } = await subscribeInbox(model);
  await publish("a");
  const isOut = (): boolean => model.dispatcher.open.find(inbox.idOf(0)) !== undefined;
  assert.equal(responses.extend(inbox.idOf(0), 2000), 2000);
  await pass(1999);
  assert.equal(responses.extend(inbox.idOf(0)), 500);
  await pass(499);
  assert.equal(isOut(), true);
  await pass(1);
  assert.equal(isOut(), false);
  assert.throws(() => responses.extend(inbox.idOf(0)), hasCode("NOT_FOUND"));
  assert.throws(() => responses.extend("unknown"), hasCode("NOT_FOUND"));
});

test("a consumer that reconnects keeps only the events that its handlers have", async (t) => {
  const { model, consumers, responses, publish, pass } = await opened(t, { ackTimeoutMs: 60_000 });
  const request = { subscriptionId: "me", handlers: 2, heldIds: [] };
  const first = await subscribeInbox(model, request);
  await publish("abcd");
  assert.equal(first.inbox.take(), "a@1 b@1 c@1 d@1");
  await consumers.leave(first.member, gone);
  const other = await subscribeInbox(model);
  assert.equal(other.inbox.take(), "c@1 d@1", "What no handler had goes to others at once");
  await pass(5000);
  const heldIds = [first.inbox.idOf(0)];
  const second = await subscribeInbox(model, { ...request, heldIds });
  assert.equal(second.inbox.take() + other.inbox.take(), "b@1", "It did not say that it has b");
  await pass(50_000);
  await responses.settle(first.inbox.idOf(0), ok);
  assert.equal(model.dispatcher.open.find(first.inbox.idOf(0)), undefined);
});

test("the events in progress fail if their consumer does not reconnect", async (t) => {
  const { model, consumers, publish, pass } = await opened(t, { ackTimeoutMs: 60_000 });
  const { member } = await subscribeInbox(model, { subscriptionId: "me", heldIds: [] });
  await publish("ab");
  await consumers.leave(member, gone);
  const other = await subscribeInbox(model);
  assert.equal(other.inbox.take(), "b@1");
  await pass(9999);
  assert.equal(other.inbox.take(), "");
  await pass(101);
  assert.equal(other.inbox.take(), "a@2");
});

test("two groups consume the same events independently", async (t) => {
  const { model, responses, publish } = await opened(t);
  const one = await subscribeInbox(model, { group: "one" });
  const two = await subscribeInbox(model, { group: "two" });
  await publish("a");
  await responses.settle(one.inbox.idOf(0), ok);
  assert.equal(model.dispatcher.inFlightEvents, 1);
  await responses.settle(two.inbox.idOf(0), ok);
  assert.equal(model.dispatcher.inFlightEvents, 0);
});

test("subscribe() generates random names that cannot be derived from each other", async (t) => {
  const { model } = await opened(t);
  const seen: string[] = [];
  for (let k = 0; k < 3; k++) {
    const { member } = await subscribeInbox(model, { group: undefined });
    const names = [member.id, member.group.name].map((name) => name.replace(/^[a-z]+-/, ""));
    for (const name of names) {
      assert.match(name, /^[\w-]{20}$/);
      assert.ok(
        seen.every((other) => other.slice(0, 4) !== name.slice(0, 4)),
        name,
      );
      seen.push(name);
    }
  }
});

test("a provisional topic stays if its last member leaves while another is joining", async (t) => {
  for (const group of ["g", "other", undefined]) {
    const { model, consumers } = await opened(t);
    const old = await subscribeInbox(model);
    const [{ member }] = await Promise.all([
      subscribeInbox(model, { group }),
      consumers.leave(old.member, gone),
    ]);
    assert.equal(model.catalog.find("t"), member.group.topic);
    await consumers.leave(member, gone);
    assert.equal(model.catalog.find("t"), undefined);
  }
});

test("an ephemeral group stays if its member leaves while it is resubscribing", async (t) => {
  const { model, consumers, publish } = await opened(t);
  await publish("a");
  const request = { group: undefined, from: "latest", privateGroup: { name: "p", id: 7 } } as const;
  const old = await subscribeInbox(model, request);
  const [{ member, inbox }] = await Promise.all([
    subscribeInbox(model, request),
    consumers.leave(old.member, gone),
  ]);
  await publish("b");
  assert.equal(inbox.take(), "b@1");
  await consumers.leave(member, gone);
  assert.deepEqual([...model.allGroups()], []);
});

test("subscribe() fails with UNAVAILABLE if its topic moves away meanwhile", async (t) => {
  const { model, publish } = await opened(t);
  await publish("a");
  const joining = subscribeInbox(model);
  model.lifecycle.closeTopic(model.catalog.get("t"), 1);
  await assert.rejects(joining, hasCode("UNAVAILABLE"));
});

test("removeGroup() ends both the members and the subscriptions that are joining", async (t) => {
  const { model, consumers } = await opened(t);
  const { member, inbox } = await subscribeInbox(model);
  await Promise.all([
    assert.rejects(subscribeInbox(model), { code: "NOT_FOUND", message: "Group g was deleted" }),
    consumers.removeGroup(member.group),
  ]);
  assert.deepEqual(inbox.reasons, ["Group g was deleted"]);
});

for (const isClosing of [false, true]) {
  const when = isClosing ? "when the database closes" : "in slices";
  test(`the groups of many subscriptions that end together are removed ${when}`, async (t) => {
    const { model, consumers, publish } = await opened(t);
    await publish("a");
    const members = [];
    for (let count = 0; count < 3 * REMOVALS_PER_SLICE; count++) {
      members.push((await subscribeInbox(model, { group: undefined })).member);
    }
    const groups = () => Array.from(model.allGroups());

    const left = Promise.all(members.map((member) => consumers.leave(member, gone)));
    assert.equal(groups().length, 2 * REMOVALS_PER_SLICE);
    assert.ok(groups().every((group) => group.members.size === 0));
    if (isClosing) model.close();
    else await left;
    assert.equal(groups().length, 0);
    await left;
  });
}

for (const what of ["Topic t", "Group g"]) {
  test(`deliveries are revoked before their subscription ends: ${what} is deleted`, async (t) => {
    const { model, shard, publish } = await openEvents(t);
    const { member, inbox } = await subscribeInbox(model);
    await publish("a");
    const revokedAtEnd: string[] = [];
    t.mock.method(inbox, "ended", () => void revokedAtEnd.push(...inbox.revocations));
    if (what === "Group g") await model.consumers.removeGroup(member.group);
    else await shard.execute((tx) => model.catalog.remove(tx, "t"));
    assert.deepEqual(revokedAtEnd, [`${what} was deleted`]);
  });
}
