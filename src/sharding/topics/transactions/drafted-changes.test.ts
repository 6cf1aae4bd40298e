import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { spyOnAppliedDrafts } from "../../../../test/support/applied-drafts.ts";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import { must } from "../../../base/assert.ts";
import { STAGED_WRITES_MIN } from "../../../shard/staged-commits.ts";

const COUNT = 1_600;
const selector = { topic: "t", prefix: "t-" };

/** Topic "t" has many pending events and a ready one. Topic "u" makes the meta shard decide. */
async function start(t: TestContext, shard: number) {
  const world = await TopicShards.start(t);
  await world.create("t", shard);
  await world.create("u", 0);
  await world.publish("t", COUNT, { in: 1e7 });
  await world.publish("t", 1, { from: COUNT });
  const transact = (change: Parameters<TopicShards["transact"]>[0]) => {
    return world.transact(async (events) => {
      await events.publish({ topic: "u", id: "u", payload: "x" });
      await change(events);
    });
  };
  const pending = async () => (await world.done(world.all.engine(0).stats())).eventsPending;
  const state = (id: string) => world.done(world.events.eventState("t", id));
  return { world, transact, pending, state };
}

for (const shard of [0, 1]) {
  test(`a transaction drafts its cancel of many events on shard ${shard}`, async (t) => {
    const { world, transact, pending } = await start(t, shard);
    const apply = spyOnAppliedDrafts(t);
    await world.done(transact((events) => events.cancel(selector)));
    const counts = apply.mock.calls.map(({ result }) => result);
    assert.deepEqual(counts, shard === 0 ? [COUNT + 1] : [COUNT + 1, COUNT + 1]);
    assert.equal(await pending(), 0);
    await world.all.restart(shard);
    assert.equal(await pending(), 0);
  });
}

test("a publish after a drafted cancel may use the id of a cancelled event", async (t) => {
  const { world, transact, pending, state } = await start(t, 1);
  const apply = spyOnAppliedDrafts(t);
  const committed = transact(async (events) => {
    await events.cancel(selector);
    await events.publish({ topic: "t", id: "t-5", payload: "x" });
  });
  await world.done(committed);
  assert.deepEqual([await pending(), await state("t-5")], [0, "ready"]);
  assert.deepEqual(
    apply.mock.calls.map(({ result }) => result),
    [COUNT + 1, COUNT + 1],
  );
});

test("a dry run forgets the staged rows of its draft", async (t) => {
  const { world, transact, pending, state } = await start(t, 1);
  // Each due time has a row of its own.
  const events = Array.from({ length: STAGED_WRITES_MIN }, (_, n) => {
    return { topic: "t", id: `t-x${n}`, payload: "x", in: 1e7 + n };
  });
  await world.done(world.events.publishBatch(events));
  const committed = transact(async (tx) => {
    await tx.reschedule(selector, world.all.time.now() + 1e8);
    await tx.cancel({ topic: "t", ids: ["t-5"] });
  });
  await world.done(committed);
  await world.all.restart(1);
  assert.deepEqual([await pending(), await state("t-5")], [COUNT + events.length, undefined]);
});

test("each shard of a divided topic drafts the cancel of its fired events", async (t) => {
  const world = await TopicShards.start(t);
  await world.divide("t", [0, 1]);
  await world.publish("t", 2 * COUNT);
  const apply = spyOnAppliedDrafts(t);
  await world.done(world.transact((events) => events.cancel(selector)));
  assert.deepEqual(
    apply.mock.calls.map(({ result = 0 }) => result > 1500),
    [true, true, true],
  );
  assert.equal(await world.done(world.events.cancel(selector)), 0);
});

test("a drafted reschedule changes nothing if the deciding shard refuses", async (t) => {
  const { world, pending, state } = await start(t, 1);
  const committed = world.transact(async (events) => {
    await events.reschedule({ topic: "u", ids: ["u"] }, -1);
    await events.reschedule(selector, world.all.time.now());
  });
  await assert.rejects(world.done(committed), { code: "INVALID_ARGUMENT" });
  assert.deepEqual([await pending(), await state("t-5")], [COUNT, "pending"]);
});

for (const [draft, when] of ["before", "after"].entries()) {
  test(`a cancel is atomic if its shard is killed in the draft ${when} the decision`, async (t) => {
    const { world, transact, pending } = await start(t, 1);
    const { drafts } = world.all.engine(1).shardParts.shard;
    const build = drafts.build.bind(drafts);
    let count = 0;
    t.mock.method(drafts, "build", (...args: Parameters<typeof build>) => {
      if (count++ === draft) queueMicrotask(() => void world.all.kill(1));
      return build(...args);
    });
    const [{ status }] = await world.done(
      Promise.allSettled([transact((it) => it.cancel(selector))]),
    );
    await world.all.restart(1);
    await world.done(world.events.get("t", "t-0"));
    const outcome = [status, await pending(), await world.done(world.events.get("u", "u"))];
    assert.deepEqual(
      outcome.map(Boolean).slice(1),
      when === "before" ? [true, false] : [false, true],
    );
    assert.equal(status, when === "before" ? "rejected" : "fulfilled");
  });
}

for (const shard of [0, 1]) {
  test(`a transaction drafts the replacement of many events on shard ${shard}`, async (t) => {
    const { world, transact, pending, state } = await start(t, shard);
    const apply = spyOnAppliedDrafts(t);
    const committed = transact(async (events) => {
      for (let at = 0; at < COUNT; at++)
        await events.publish({ topic: "t", id: `t-${at}`, payload: "x" }, { replace: true });
      await events.publish({ topic: "u", id: "last", payload: "x" });
    });
    await world.done(committed);
    const counts = apply.mock.calls.map(({ result }) => result);
    assert.deepEqual(counts, shard === 0 ? [COUNT] : [COUNT, COUNT]);
    await world.all.restart(shard);
    assert.deepEqual([await pending(), await state("t-5")], [0, "ready"]);
    assert.equal(await world.done(world.events.cancel(selector)), COUNT + 1);
  });
}

test("a drafted debounce keeps the times if its shard is killed after the decision", async (t) => {
  const { world, transact, pending } = await start(t, 1);
  const before = must(await world.done(world.events.get("t", "t-5")));
  const { drafts } = world.all.engine(1).shardParts.shard;
  const build = drafts.build.bind(drafts);
  let count = 0;
  t.mock.method(drafts, "build", (...args: Parameters<typeof build>) => {
    if (++count === 2) queueMicrotask(() => void world.all.kill(1));
    return build(...args);
  });
  const apply = spyOnAppliedDrafts(t);
  const options = { replace: true, keepTime: true };
  const committed = transact(async (events) => {
    for (let at = 0; at < COUNT; at++)
      await events.publish({ topic: "t", id: `t-${at}`, payload: "new" }, options);
  });
  await world.done(committed);
  await world.all.restart(1);
  const after = must(await world.done(world.events.get("t", "t-5")));
  assert.deepEqual([after.at, String(after.payload), await pending()], [before.at, "new", COUNT]);
  assert.deepEqual(
    apply.mock.calls.map(({ result }) => result),
    [COUNT, COUNT],
  );
});
