import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import { sliceCommits } from "../../../../test/support/sliced-commits.ts";
import { CronosError } from "../../../base/errors.ts";
import { CancelRescheduleService } from "../../../models/events/changes/event-changes.ts";
import { EventsModel } from "../../../models/events/events-model.ts";
import { sleep } from "../../../ports/sleep.ts";
import { PausableOperation } from "../../../shard/pausable-operation.ts";

/** Shard 1 has "t" and prepares. The meta shard has "u" and decides. Each phase takes one slice. */
async function start(t: TestContext) {
  const world = await TopicShards.start(t, { count: 2 });
  await world.create("t", 1);
  await world.create("u", 0);
  for (const topic of ["t", "u"]) await world.publish(topic, 2, { in: 1e7 });
  const commits = sliceCommits(t, 100);
  const commit = (lastAt: number = world.all.time.now()) =>
    world.done(
      world.transact(async (tx) => {
        for (const topic of ["t", "u"]) {
          await tx.cancel({ topic, prefix: `${topic}-0` });
          await tx.publish({ topic, id: "new", payload: "1", in: 2e7 });
        }
        await tx.reschedule({ topic: "u", ids: ["unknown"] }, lastAt);
      }),
    );
  const pending = async () => {
    const pages = await world.done(
      Promise.all(["t", "u"].map((topic) => world.events.listPending({ topic }))),
    );
    return pages.flatMap(({ items }) => items.map(({ id }) => id)).join();
  };
  return { world, commits, commit, pending };
}

const before = "t-0,t-1,u-0,u-1";
const after = "t-1,new,u-1,new";

test("a sliced prepare leaves nothing behind if the deciding shard refuses", async (t) => {
  const { world, commit, pending } = await start(t);
  await assert.rejects(commit(-1), { code: "INVALID_ARGUMENT" });
  assert.equal(await pending(), before);
  await commit();
  assert.equal(await pending(), after);
  assert.equal(await world.done(world.events.cancel({ topic: "t", ids: ["new"] })), 1);
});

test("a call that fails in the slices of a prepare does not run again, and changes no shard", async (t) => {
  const { world, commit, pending } = await start(t);
  const { model } = world.all.engine(1).shardParts.topics;
  const refusal = new CronosError("LIMIT_EXCEEDED", "The quota is full");
  const publish = t.mock.method(model, "publish", () => {
    throw refusal;
  });
  await assert.rejects(commit(), { code: refusal.code, message: refusal.message });
  assert.deepEqual([publish.mock.callCount(), await pending()], [1, before]);
  publish.mock.restore();
  await commit();
  assert.equal(await pending(), after);
});

for (const [index, phase] of ["prepare", "decision", "finish"].entries()) {
  test(`other topics are delivered during a long ${phase}`, async (t) => {
    const { world, commits, commit, pending } = await start(t);
    await world.create("other", phase === "decision" ? 0 : 1);
    const { inbox } = await world.subscribe({ topic: "other", group: "g" });
    const delivered = commits.afterSlice(index + 1, async () => {
      await world.events.publish({ topic: "other", id: "payment", payload: "1", in: 10 });
      await sleep(world.all.time, 12_000);
      return inbox.ids;
    });
    await commit();
    assert.deepEqual(
      [await world.done(delivered), await pending(), commits.adopted],
      [["payment"], after, 3],
    );
  });

  test(`a crash of the participant during the sliced ${phase} leaves all or nothing`, async (t) => {
    const { world, commits, commit, pending } = await start(t);
    void commits.afterSlice(index + 1, () => void world.all.kill(1));
    const isCommitted = await commit().then(
      () => true,
      () => false,
    );
    await world.all.restart(1);
    assert.deepEqual(
      [isCommitted, await pending()],
      phase === "prepare" ? [false, before] : [true, after],
    );
  });
}

test("large changes of the same events run in steps in the prepare and in the finish", async (t) => {
  const { world, commits, pending } = await start(t);
  const stepped = t.mock.method(CancelRescheduleService.prototype, "changeInSteps");
  await world.done(
    world.transact(async (tx) => {
      for (let n = 0; n < 1600; n++)
        await tx.publish({ topic: "t", id: `x${n}`, payload: "1", in: 2e7 });
      await tx.reschedule({ topic: "t", prefix: "x" }, world.all.time.now() + 3e7);
      await tx.cancel({ topic: "t", prefix: "x" });
      await tx.cancel({ topic: "u", ids: ["u-0"] });
    }),
  );
  assert.deepEqual(
    [await pending(), commits.adopted, stepped.mock.callCount()],
    ["t-0,t-1,u-1", 2, 4],
  );
});

for (const [place, topic, crashes] of [
  ["the meta shard", "u", false],
  ["a shard that prepares", "t", false],
  ["a shard that crashes in the finish", "t", true],
] as const) {
  test(`a group of debounced publishes is sliced on ${place}`, async (t) => {
    const { world, commits } = await start(t);
    const length = 3000;
    await world.publish(topic, length, { in: 1e7 });
    const { publishReplacing } = EventsModel.prototype;
    let unsliced = 0;
    let sliced = 0;
    t.mock.method(
      EventsModel.prototype,
      "publishReplacing",
      function (this: EventsModel, ...args: Parameters<typeof publishReplacing>) {
        if (!(args[0] instanceof PausableOperation)) unsliced++;
        else if (++sliced === 5 && crashes)
          void commits.afterSlice(commits.slices + 1, () => void world.all.kill(1));
        return publishReplacing.apply(this, args);
      },
    );
    await world.done(
      world.transact(async (tx) => {
        await tx.publish({ topic: topic === "t" ? "u" : "t", id: "new", payload: "1" });
        for (let n = 0; n < length; n++) {
          const event = { topic, id: `${topic}-${n}`, payload: "new", in: 3e7 };
          await tx.publish(event, { replace: true, keepTime: true });
        }
      }),
    );
    if (crashes) await world.all.restart(1);
    await world.rest(1000);
    // The first step of each phase shows that it is long.
    assert.ok(unsliced <= (crashes ? 3 : 2) && sliced >= 3, `${unsliced} chunks were not sliced`);
    const { items } = await world.done(world.events.listPending({ topic, limit: 1000 }));
    const latest = world.all.time.now() + 1e7;
    assert.ok(items.every(({ payload, at }) => `${Buffer.from(payload)}` === "new" && at < latest));
    assert.equal(await world.done(world.events.cancel({ topic, prefix: topic })), length);
  });
}

for (const topic of ["t", "u"]) {
  test(`replacing publishes to "${topic}" that a quota refuses in slices do not run again`, async (t) => {
    const { world, pending } = await start(t);
    const subject = { kind: "namespaces", name: "global" } as const;
    await world.done(world.all.engine(0).limits.set(subject, { pendingEvents: 2500 }));
    await world.rest(1000);
    const chunks = t.mock.method(EventsModel.prototype, "publishReplacing");
    const committing = world.transact(async (tx) => {
      await tx.publish({ topic: topic === "t" ? "u" : "t", id: "new", payload: "1", in: 1e7 });
      for (let n = 0; n < 3000; n++)
        await tx.publish(
          { topic, id: `${n}`, payload: "1", in: 1e7 },
          { replace: true, keepTime: true },
        );
    });
    await assert.rejects(world.done(committing), { code: "LIMIT_EXCEEDED" });
    // The first chunk shows that the commit is long, and the third exceeds the quota.
    assert.deepEqual([chunks.mock.callCount(), await pending()], [1 + 3, before]);
  });
}
