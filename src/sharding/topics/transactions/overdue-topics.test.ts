import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import { must } from "../../../base/assert.ts";
import { CronosError } from "../../../base/errors.ts";
import { CommitDecisionStore } from "../../transactions/decisions.ts";
import { CommittedChangeApplier } from "./committed-changes.ts";

/** The cancel of "t-0" is prepared on shard 2, and waits for shard 1, which is paused. */
async function preparedCancel(t: TestContext) {
  const world = await TopicShards.start(t);
  for (const topic of ["t", "other"]) await world.create(topic, 2);
  for (const topic of ["t", "other"]) await world.publish(topic, 2, { in: 1000 });
  const conversation = world.all.engine(0).converse();
  await world.done(conversation.begin());
  await conversation.eventsIn("global").cancel({ topic: "t", ids: ["t-0"] });
  await world.done(conversation.namespace("global").keys.set(world.all.keyOn(1), "x"));
  const { clock: blocker } = must(world.all.processes[1]);
  blocker.pause();
  const committed = conversation.commit();
  await world.pass(20);
  const subscribe = async () => {
    const own = await world.subscribe({ topic: "t", group: "g" });
    const other = await world.subscribe({ topic: "other", group: "g" });
    return async () => {
      await world.pass(2000);
      return [...own.inbox.ids, ...other.inbox.ids].join();
    };
  };
  return { world, blocker, committed, subscribe };
}

for (const isCommitted of [true, false]) {
  test(`a restarted shard delivers once it knows of the ${isCommitted ? "commit" : "abort"}`, async (t) => {
    const { world, blocker, committed, subscribe } = await preparedCancel(t);
    const replied = isCommitted ? committed : assert.rejects(committed);
    await world.all.kill(2);
    await (isCommitted ? blocker.resume() : world.all.kill(1));
    await world.done<unknown>(replied);
    const ask = t.mock.method(CommitDecisionStore.prototype, "outcomeOf", async () => {
      throw new CronosError("UNAVAILABLE", "The shard is down");
    });
    await world.all.restart(2);
    const delivered = await subscribe();
    assert.equal(await delivered(), "other-0,other-1");
    ask.mock.restore();
    assert.equal(await delivered(), `${isCommitted ? "" : "t-0,"}t-1,other-0,other-1`);
  });
}

test("a cancelled event is not delivered while the finish is retried", async (t) => {
  const { world, blocker, committed, subscribe } = await preparedCancel(t);
  const delivered = await subscribe();
  const finish = t.mock.method(CommittedChangeApplier.prototype, "finish", () => {
    throw new CronosError("UNAVAILABLE", "The write failed");
  });
  blocker.resume();
  await world.done(committed);
  assert.equal(await delivered(), "other-0,other-1");
  finish.mock.restore();
  assert.equal(await delivered(), "t-1,other-0,other-1");
});
