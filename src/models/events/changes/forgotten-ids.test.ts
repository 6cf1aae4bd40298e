/** Tests that a large cancel without a draft removes its ids from the dedup index in slices. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";
import { DedupIndex } from "../dedup/dedup.ts";
import { FORGOTTEN_IDS_PER_SLICE } from "./event-changes.ts";

const COUNT = 3 * FORGOTTEN_IDS_PER_SLICE;
const BATCH_EVENTS = 1024;

for (const state of ["pending", "ready"]) {
  test(`a cancel of many ${state} events frees their ids before it has forgotten them`, async (t) => {
    const fixture = await EngineFixture.start(t);
    await fixture.events.createGroup("g", "t");
    const at = fixture.now + (state === "ready" ? 0 : 1000);
    for (let from = 0; from < COUNT; from += BATCH_EVENTS)
      await fixture.publishRange(from, from + BATCH_EVENTS, at);
    let removed = 0;
    const { remove } = DedupIndex.prototype;
    // A mock would record each call.
    DedupIndex.prototype.remove = function (...args) {
      removed++;
      return remove.apply(this, args);
    };
    t.after(() => void (DedupIndex.prototype.remove = remove));
    await fixture.engine.transact((tx) => tx.events.cancel({ topic: "t", prefix: "e" }));
    assert.ok(removed <= FORGOTTEN_IDS_PER_SLICE + BATCH_EVENTS, `${removed} ids`);
    const last = `e${COUNT - 1}`;
    assert.equal((await fixture.publish(last)).duplicate, false);
    await fixture.waitForIdle();
    assert.equal(removed, COUNT);
    assert.equal((await fixture.publish(last)).duplicate, true);
  });
}
