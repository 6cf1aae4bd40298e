/** A reschedule appends fields to an event, which may then exceed the limit for published events. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture, T0 } from "../../../test/support/engine-fixture.ts";
import { META_BYTES_MAX } from "../../models/events/messages/event-error.ts";

const all = { topic: "t", prefix: "" };
const LATER = T0 + 60_000;

// A transaction drafts the change of 1,500 events or more.
for (const count of [1, 1600]) {
  test(`a due event with the largest meta keeps its id and priority, among ${count}`, async (t) => {
    const db = await EngineFixture.start(t);
    await db.events.createGroup("g", "t");
    await db.publishRange(0, count);
    const publish = (bytes: number) =>
      db.publish("large", T0, { priority: 5, meta: { k: "v".repeat(bytes) } });
    let bytes = META_BYTES_MAX;
    while ((await publish(bytes).catch(() => undefined)) === undefined) bytes--;

    const moving = db.engine.transactAsync(
      async (tx) => void (await tx.events.reschedule(all, LATER)),
    );
    await db.advance(100);
    await moving;
    assert.equal(await db.events.eventState("t", "large"), "pending");
    assert.equal((await publish(bytes)).duplicate, true);
    await db.advance(LATER - db.now);
    assert.deepEqual((await db.subscribe({ credits: 1 })).ids, ["large"]);
  });
}
