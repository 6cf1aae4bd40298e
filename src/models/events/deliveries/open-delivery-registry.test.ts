import assert from "node:assert/strict";
import { test } from "node:test";
import { waitForIdle } from "../../../../test/support/engine-fixture.ts";
import { EventsShard } from "../../../../test/support/events-shard.ts";
import { subscribeInbox } from "../../../../test/support/model-inbox.ts";

test("each delivery has a different id, which identifies its event and finds the open delivery", async (t) => {
  const events = await EventsShard.open({ partitions: 1 });
  t.after(() => events.close());
  const { model, clock } = events;
  const { open } = model.dispatcher;
  const single = await subscribeInbox(model);
  const batch = await subscribeInbox(model, { group: "batch", batchSize: 10 });
  const at = clock.now();
  await events.publish(["a", "b"].map((id) => ({ topic: "t", id, at, payload: "p" })));
  await waitForIdle();
  const first = single.inbox.idOf(0);
  const second = single.inbox.idOf(1);
  const both = batch.inbox.idOf(0);
  assert.equal(new Set([first, second, both]).size, 3);
  assert.deepEqual([open.decodeId(first)?.offset, open.decodeId(second)?.offset], [0, 1]);
  assert.equal(open.decodeId(both), undefined);
  assert.equal(open.find(both), batch.inbox.deliveries[0]);
  await model.responses.settle(first, { ok: true });
  assert.equal(open.find(first), undefined);
  assert.equal(open.decodeId(first)?.offset, 0);
  assert.deepEqual(Array.from(open).length, 2);
});
