/** EVENT.CANCEL and EVENT.RESCHEDULE of several events on a shard other than the meta shard. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import { sliceCommits } from "../../../../test/support/sliced-commits.ts";
import { must } from "../../../base/assert.ts";
import { noMetrics } from "../../../engine/common/metrics.ts";
import { PREPARED_EVENTS_MIN } from "../../../models/events/changes/prepared-change.ts";
import { sleep } from "../../../ports/sleep.ts";

const OWNER = 2;
const cancel = "EVENT.CANCEL t PREFIX t";
const reschedule = "EVENT.RESCHEDULE t IN 9000000 PREFIX t";

async function start(t: TestContext, count: number, metrics = noMetrics) {
  const world = await TopicShards.start(t, { metrics });
  const { all } = world;
  await world.create("t", OWNER);
  await world.publish("t", count, { in: 1e6 });
  const { shard } = all.engine(OWNER).shardParts;
  const inParts = t.mock.method(world.model(OWNER).changes, "changeAll").mock;
  const conversation = all.engine(0).converse();
  /** Keeps a cancel of "t-0" prepared for 200 ms, and resolves halfway. */
  const lockTopic = async (): Promise<void> => {
    await conversation.begin();
    await conversation.eventsIn("global").cancel({ topic: "t", ids: ["t-0"] });
    await conversation.namespace("global").keys.set(all.keyOn(1), "x");
    const { clock } = must(all.processes[1]);
    clock.pause();
    all.time.after(200, () => clock.resume());
    void conversation.commit();
    await sleep(all.time, 100);
  };
  const call = (command: string) => world.done(all.connect(0).call(command));
  return { world, shard, inParts, lockTopic, call };
}

for (const command of [cancel, reschedule]) {
  for (const count of [600, PREPARED_EVENTS_MIN]) {
    for (const isLocked of [false, true]) {
      test(`${command} changes ${count} events of a ${isLocked ? "locked" : "free"} topic at once`, async (t) => {
        const { world, shard, inParts, lockTopic, call } = await start(t, count);
        if (isLocked) await world.done(lockTopic());
        const drafts = t.mock.method(shard.drafts, "build").mock;
        assert.equal(await call(command), String(count - Number(isLocked)));
        assert.equal(inParts.callCount(), 0);
        assert.equal(drafts.callCount() > 0, count === PREPARED_EVENTS_MIN);
      });
    }
  }
}

test("a sliced cancel follows a transaction that is prepared meanwhile", async (t) => {
  const { world, shard, inParts, lockTopic, call } = await start(t, PREPARED_EVENTS_MIN + 1);
  t.mock.method(shard.drafts, "build", async () => undefined);
  const commits = sliceCommits(t, 4);
  const locked = commits.afterSlice(2, () => {
    commits.restore();
    return lockTopic();
  });
  assert.equal(await call(cancel), String(PREPARED_EVENTS_MIN));
  await world.done(locked);
  assert.equal(inParts.callCount(), 0);
});

test("a cancel is audited and counted", async (t) => {
  const counted: unknown[] = [];
  const { world, call } = await start(t, 3, {
    ...noMetrics,
    count: (counter, by) => void (counter === "eventsCancelled" && counted.push(by)),
  });
  assert.equal(await call(cancel), "3");
  await world.pass(2000);
  assert.equal(world.all.engine(0).users.changes.oldest()?.operation, "cancelled events");
  assert.deepEqual(counted, [3]);
});

for (const count of [1000, 2000]) {
  test(`a reschedule of ${count} events that exceeds an operation runs in parts`, async (t) => {
    const { world, shard, inParts, call } = await start(t, 1);
    const bytes = Math.ceil(shard.operationBytesMax / count);
    for (let from = 1; from <= count; from += 50)
      await world.publish("t", 50, { from, bytes, in: 1e6 });
    assert.deepEqual([await call(reschedule), inParts.callCount()], [String(count + 1), 1]);
  });
}
