/** Tests how much work the report of a large edit does for a task or a call that is open on the topic. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";
import { latch } from "../../../../test/support/library-database.ts";
import { EventBlock } from "../topics/block.ts";
import type { EventChange } from "./pending-event-editor.ts";
import { prefixMatcher } from "./select.ts";
import { TrackedChange } from "./tracked-change.ts";

const COUNT = 300;

for (const state of ["pending", "ready"]) {
  test(`a task notes the reschedule of ${state} events without copies, and ignores a cancel`, async (t) => {
    const fixture = await EngineFixture.start(t);
    await fixture.events.createGroup("g", "t");
    const { shard, topics } = fixture.engine.shardParts;
    const { catalog, changes } = topics.model;
    const publish = () =>
      fixture.publishRange(0, COUNT, fixture.now + (state === "ready" ? 0 : 1000));
    const change = (how: EventChange) =>
      shard.run((tx) => changes.change(tx, { topic: "t", prefix: "e" }, how).changed);
    const copies = t.mock.method(EventBlock.prototype, "event").mock;
    const copiesOfReschedule = (): number => {
      copies.resetCalls();
      assert.equal(change({ kind: "reschedule", at: fixture.now + 2000 }), COUNT);
      return copies.callCount();
    };
    await publish();
    const unobserved = copiesOfReschedule();
    change({ kind: "cancel" });
    await publish();
    const moves = changes.taskMoves.track(1, shard.tip, {
      topic: catalog.get("t"),
      cutoff: fixture.now,
      matches: prefixMatcher("e29"),
      lastNumber: undefined,
    });
    assert.equal(copiesOfReschedule(), unobserved);
    assert.equal([...moves.unexamined].length, 11);
    const reports = t.mock.method(moves, "onEdited").mock;
    assert.deepEqual([change({ kind: "cancel" }), reports.callCount()], [COUNT, 0]);
  });
}

test("a running cancel gets no report of pending events that one operation moves or cancels", async (t) => {
  const fixture = await EngineFixture.start(t);
  const { shard, topics } = fixture.engine.shardParts;
  await fixture.publishRange(0, COUNT, fixture.now + 1000);
  const reports = t.mock.method(TrackedChange.prototype, "onEdited").mock;
  const change = (prefix: string, how: EventChange) =>
    shard.run((tx) => topics.model.changes.change(tx, { topic: "t", prefix }, how).changed);
  // This change stays open until the test lets it run.
  const { opened, open } = latch();
  const { longWrites } = shard;
  const run = longWrites.run.bind(longWrites);
  t.mock.method(longWrites, "run", (work: () => Promise<unknown>) => opened.then(() => run(work)));
  const running = topics.model.changes.changeAll({ topic: "t", prefix: "e" }, { kind: "cancel" });
  assert.equal(change("e", { kind: "reschedule", at: fixture.now + 2000 }), COUNT);
  assert.deepEqual([change("e29", { kind: "cancel" }), reports.callCount()], [11, 0]);
  open();
  assert.equal((await running).changed, COUNT - 11);
});
