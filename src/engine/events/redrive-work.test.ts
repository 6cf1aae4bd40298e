/** Tests that an atomic redrive does not search for the event of each dead letter. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../../../test/support/engine-fixture.ts";
import { OperationTransaction } from "../../shard/operation.ts";

const COUNT = 300;

for (const kind of ["debounced", "requeued by a seek"]) {
  test(`a redrive of dead letters that are ${kind} needs few scans`, async (t) => {
    const db = await EngineFixture.start(t, { topic: { maxAttempts: 1 } });
    const first = await db.subscribe();
    const events = Array.from({ length: COUNT }, (_, n) => db.event(`e${n}`));
    await db.events.publishBatch(events, kind === "debounced" ? { replace: "unless-running" } : {});
    await db.waitForIdle();
    while (first.received.length > 0) await first.nackAll("broken");
    await first.close();
    if (kind !== "debounced") await db.events.seekGroup("g", "t", { position: "earliest" });
    const scans = t.mock.method(OperationTransaction.prototype, "range").mock;
    assert.equal(await db.events.redriveDeadLetters({ topic: "t" }), COUNT);
    assert.ok(scans.callCount() < 20, `${scans.callCount()} scans`);
    const second = await db.subscribe();
    await db.advance(100);
    assert.deepEqual(second.ids.toSorted(), events.map(({ id }) => id).toSorted());
  });
}
