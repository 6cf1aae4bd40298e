import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";
import { drainInbox } from "../../../../test/support/ordered-group.ts";
import { RUN_EVENT_TAG } from "../messages/run-event-tag.ts";
import type { GroupLimits } from "./group-limits.ts";

const rate = { events: 1, perMs: 10_000 };

/** Events whose id begins with "w" are wake-ups. All have the same key. */
async function start(t: TestContext, limits: GroupLimits, topic = "workflow.w") {
  const db = await EngineFixture.start(t);
  await db.events.configureTopic(topic, { partitions: 1 });
  await db.events.startRun({ topic: "workflow.w", id: "later", input: "1", in: 1e9 });
  await db.events.limitGroup("g", topic, limits);
  const publish = async (ids: string): Promise<void> => {
    for (const id of ids.split(" ")) {
      const meta = { k: "a", [RUN_EVENT_TAG]: id.startsWith("w") ? "wake" : "start" };
      await db.events.publish(db.event(id, db.now, { topic, meta }));
    }
    await db.waitForIdle();
  };
  const subscribe = () => db.subscribe({ topic, group: "g", credits: 10 });
  return { db, topic, publish, subscribe };
}

const variants: readonly GroupLimits[] = [
  { rate, concurrency: 1 },
  { perKey: { tag: "k", rate, concurrency: 1 } },
  { rate, perKey: { tag: "k", concurrency: 1 } },
  { rate: { ...rate, events: 2 }, perKey: { tag: "k", rate, concurrency: 1 } },
];

for (const limits of variants) {
  test(`wake-ups wait only for the concurrency of ${JSON.stringify(limits)}`, async (t) => {
    const { db, topic, publish, subscribe } = await start(t, limits);
    let inbox = await subscribe();
    await publish("w0");
    assert.equal(await drainInbox(db, inbox), "w0");
    await publish("s1 s2 s3 w1 s4 s5 w2");
    assert.deepEqual(inbox.ids, ["s1"]);
    assert.equal(await drainInbox(db, inbox), "s1 w1 w2");
    await db.advance(10_200);
    await publish("w3");
    assert.deepEqual(inbox.ids, ["s2"]);
    await db.events.pauseGroup("g", topic, true);
    await inbox.ackAll();
    await db.restart();
    await db.events.pauseGroup("g", topic, false);
    inbox = await subscribe();
    assert.equal(await drainInbox(db, inbox), "w3");
    await db.advance(10_200);
    assert.equal(await drainInbox(db, inbox), "s3");
    await db.events.limitGroup("g", topic, {});
    assert.equal(await drainInbox(db, inbox), "s4 s5");
  });
}

test("the tag has no effect in other topics", async (t) => {
  const { db, publish, subscribe } = await start(t, { rate }, "t");
  await publish("w1 w2");
  assert.equal(await drainInbox(db, await subscribe()), "w1");
});
