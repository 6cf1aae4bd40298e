import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";

test("the pump continues in later ticks, and serves the highest priority first", async (t) => {
  const db = await EngineFixture.start(t);
  await db.publishRange(0, 200);
  await db.publish("urgent", db.now, { priority: 9 });
  const { ids } = await db.subscribe();
  assert.deepEqual(ids, ["urgent", ...Array.from({ length: 200 }, (_, n) => `e${n}`)]);
});

test("the pump skips many cancelled events in several deliveries", async (t) => {
  const db = await EngineFixture.start(t, { topic: { partitions: 1 } });
  await db.publishRange(0, 2500);
  await db.events.cancel({ topic: "t", prefix: "e" });
  await db.publish("last", db.now);
  const assign = t.mock.method(db.engine.shardParts.topics.model.dispatcher, "assign");
  const { ids } = await db.subscribe();
  await db.waitForIdle();
  assert.deepEqual(ids, ["last"]);
  assert.deepEqual(
    assign.mock.calls.map((call) => call.arguments[1].spans.length),
    [1000, 1000, 500, 1],
  );
});
