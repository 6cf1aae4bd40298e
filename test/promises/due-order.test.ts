/** A group receives due events by priority and due time, whatever their partitions. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../support/engine-fixture.ts";

for (const batchSize of [1, 7]) {
  test(`a backlog is delivered by priority and due time, ${batchSize} at a time`, async (t) => {
    const db = await EngineFixture.start(t, { topic: { partitions: 8 } });
    const ids = Array.from({ length: 60 }, (_, n) => n);
    const priorityOf = (n: number): number => (n % 5 === 0 ? 3 : 0);
    for (const n of ids) {
      await db.publish(String(n), db.now, { priority: priorityOf(n) });
      await db.advance(1000);
    }
    const inbox = await db.subscribe({ batchSize });
    assert.ok(new Set(inbox.received.map(({ partition }) => partition)).size > 8);
    assert.deepEqual(
      inbox.received.map(({ id }) => Number(id)),
      ids.toSorted((a, b) => priorityOf(b) - priorityOf(a) || a - b),
    );
  });
}
