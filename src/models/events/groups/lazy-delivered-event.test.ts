import assert from "node:assert/strict";
import { test } from "node:test";
import { waitForIdle } from "../../../../test/support/engine-fixture.ts";
import { EventsShard } from "../../../../test/support/events-shard.ts";
import { subscribeInbox } from "../../../../test/support/model-inbox.ts";
import type { Delivery } from "./group.ts";
import { LazyDeliveredEvent } from "./lazy-delivered-event.ts";
import { decodeEvent } from "../messages/stored-event.ts";

/** Reads the current contents of a delivery's events. */
function payloads({ events }: Delivery): string[] {
  for (const event of events)
    assert.ok(event instanceof LazyDeliveredEvent, "Its bytes are not kept");
  return events.map((event) => Buffer.from(decodeEvent(event).payload).toString());
}

test("an event that was sent is not kept in memory, and can be read again", async (t) => {
  const events = await EventsShard.open({ partitions: 1 });
  t.after(() => events.close());
  const { model, clock } = events;
  const at = clock.now();
  const published = Array.from("abc", (id) => ({ topic: "t", id, at, payload: `of ${id}` }));
  await events.publish(published);
  const { inbox } = await subscribeInbox(model, { batchSize: 2 });
  const [first, second] = inbox.deliveries as [Delivery, Delivery];
  assert.deepEqual([first, second].map(payloads), [["of a", "of b"], ["of c"]]);
  await model.responses.settle(second.deliveryId, { ok: false, error: "no", delayMs: 10 });
  await clock.advance(10);
  await waitForIdle();
  const retried = inbox.deliveries[2] as Delivery;
  assert.deepEqual([retried.attempt, ...payloads(retried)], [2, "of c"]);
  await model.responses.settle(retried.deliveryId, { ok: true });
  assert.equal(retried.events[0]?.bytes.length, 0, "Its row is gone");
});
