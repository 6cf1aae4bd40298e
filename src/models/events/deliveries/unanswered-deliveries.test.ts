import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { waitForIdle } from "../../../../test/support/engine-fixture.ts";
import { EventsShard } from "../../../../test/support/events-shard.ts";
import { subscribeInbox } from "../../../../test/support/model-inbox.ts";
import { must } from "../../../base/assert.ts";
import { OperationTransaction } from "../../../shard/operation.ts";
import { readDeadLetters } from "../groups/dead-letters.ts";
import type { Delivery } from "../groups/group.ts";
import { FAILED_EVENTS_PER_SLICE } from "./dispatcher.ts";

const COUNT = 1_000;

for (const cause of ["a crash", "a timeout"]) {
  test(`after ${cause}, many deliveries fail in small operations, each exactly once`, async (t) => {
    const events = await EventsShard.open({ partitions: 1, maxAttempts: 1, ackTimeoutMs: 1000 });
    t.after(() => events.close());
    const { model, clock, shard } = events;
    const { inbox, member } = await deliverAll(events);
    assert.equal(inbox.deliveries.length, COUNT);
    const settling = () => inbox.deliveries.filter((it) => it.isOpen && it.isSettling).length;
    const searches = t.mock.method(model.dispatcher, "relieveStuckMember");
    let largest = 0;
    let late: Promise<unknown> | undefined;
    const { checkEnd } = OperationTransaction.prototype;
    t.mock.method(
      OperationTransaction.prototype,
      "checkEnd",
      function (this: OperationTransaction) {
        largest = Math.max(largest, settling());
        late ??= Promise.resolve().then(() =>
          model.responses.settle(inbox.idOf(COUNT - 1), { ok: true }),
        );
        checkEnd.call(this);
      },
    );

    if (cause === "a crash") void model.consumers.leave(member, { kind: "gone", error: "Lost" });
    await clock.advance(cause === "a crash" ? 1 : 1100);
    await waitForIdle();
    await late;

    // The first slice may come in the same turn as the failures.
    assert.ok(largest <= 2 * FAILED_EVENTS_PER_SLICE + 1, `${largest} outcomes in one operation`);
    assert.ok(searches.mock.callCount() <= 4, "one search for each wave of timeouts");
    assert.equal([...model.dispatcher.open].length, 0);
    const filter = { topic: member.group.topic, groupId: member.group.id, ids: undefined };
    const { letters } = readDeadLetters(shard.tip, filter, { after: undefined, limit: COUNT });
    assert.equal(letters.length, COUNT - 1);
  });
}

async function deliverAll(events: EventsShard) {
  const { model, clock } = events;
  const ids = Array.from({ length: COUNT }, (_, n) => `e${n}`);
  await events.publish(ids.map((id) => ({ topic: "t", id, at: clock.now(), payload: "p" })));
  const subscription = await subscribeInbox(model, { credits: COUNT, handlers: COUNT });
  await clock.advance(1);
  return subscription;
}

/** Calls `run` after the first failures, while the others still wait for their slices. */
function afterFirstFailure(t: TestContext, { model }: EventsShard, run: () => void): void {
  const { dispatcher } = model;
  const drop = t.mock.method(dispatcher, "drop", (delivery: Delivery) => {
    drop.mock.restore();
    dispatcher.drop(delivery);
    queueMicrotask(run);
  });
}

for (const cause of ["a crash", "a timeout"]) {
  test(`after ${cause}, failures that still wait when the database closes count as attempts`, async (t) => {
    const events = await EventsShard.open({ partitions: 1, maxAttempts: 1, ackTimeoutMs: 1000 });
    t.after(() => events.close());
    const { model, clock, shard } = events;
    const { member } = await deliverAll(events);
    let waiting = 0;
    afterFirstFailure(t, events, () => {
      waiting = [...model.dispatcher.open].length;
      model.close();
    });

    if (cause === "a crash") void model.consumers.leave(member, { kind: "gone", error: "Lost" });
    await clock.advance(cause === "a crash" ? 1 : 1100);
    await waitForIdle();

    assert.ok(waiting > COUNT / 2, `${waiting} were waiting`);
    const filter = { topic: member.group.topic, groupId: member.group.id, ids: undefined };
    const { letters } = readDeadLetters(shard.tip, filter, { after: undefined, limit: COUNT });
    assert.equal(letters.length, COUNT);
  });
}

test("a delivery that is extended while its timeout waits for a slice does not fail", async (t) => {
  const events = await EventsShard.open({ partitions: 1, maxAttempts: 1, ackTimeoutMs: 1000 });
  t.after(() => events.close());
  const { dispatcher } = events.model;
  await deliverAll(events);
  let extended: Delivery | undefined;
  afterFirstFailure(t, events, () => {
    extended = must([...dispatcher.open].at(COUNT / 2));
    dispatcher.extend(extended, 5000);
  });

  await events.clock.advance(1100);
  await waitForIdle();

  assert.deepEqual(
    Array.from(dispatcher.open, (delivery) => delivery === extended),
    [true],
  );
});
