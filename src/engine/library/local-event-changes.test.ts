import assert from "node:assert/strict";
import { test } from "node:test";
import { spyOnAppliedDrafts } from "../../../test/support/applied-drafts.ts";
import { CronosError } from "../../base/errors.ts";
import { open } from "../open/open.ts";
import { collectItems } from "../../../test/support/library-database.ts";
import { openLimitsTestEngine } from "../../../test/support/limited-engine.ts";

const event = (id: string | number) => ({ topic: "t", id: String(id), payload: "x", in: 60_000 });

test("consecutive publishes of a transaction are stored together, and in order", async (t) => {
  const { engine } = await openLimitsTestEngine();
  t.after(() => engine.close({ timeoutMs: 0 }));
  await engine.events.configureTopic("t", { partitions: 1 });
  await engine.events.publish(event(0));
  const published: number[] = [];
  engine.shardParts.topics.model.onPublished = (_, events) => published.push(events);
  const ids = Array.from({ length: 2200 }, (_, n) => String(n));
  await engine.transactAsync(async (tx) => {
    for (const id of [...ids.slice(0, 1600), "1599"]) await tx.events.publish(event(id));
    await tx.events.publish(event(1600), { replace: true });
    for (const id of ids.slice(1601)) await tx.events.publish(event(id));
  });
  assert.deepEqual(published, [999, 600, 1, 599]);
  const stored = await collectItems(engine.events.replay({ topic: "t" }));
  assert.deepEqual(
    stored.map(({ id }) => id),
    ids,
  );
});

test("publishes to several topics and with options are stored together", async (t) => {
  const { engine } = await openLimitsTestEngine();
  t.after(() => engine.close({ timeoutMs: 0 }));
  for (const topic of ["t", "u"]) await engine.events.configureTopic(topic, { partitions: 1 });
  const published: number[] = [];
  engine.shardParts.topics.model.onPublished = (_, events) => published.push(events);
  await engine.transactAsync(async (tx) => {
    for (let n = 0; n < 40; n++) {
      await tx.events.publish(event(n % 20), { allowDuplicate: true });
      await tx.events.publish({ ...event(n % 20), topic: "u" }, { replace: true, keepTime: true });
    }
  });
  assert.deepEqual(published, [40, 20]);
  assert.equal((await engine.stats()).eventsPending, 60);
});

test("consecutive cancels are drafted together, and do not overtake a publish", async (t) => {
  const { engine } = await openLimitsTestEngine();
  t.after(() => engine.close({ timeoutMs: 0 }));
  const ids = Array.from({ length: 1600 }, (_, n) => String(n));
  await engine.events.publishBatch(ids.map(event));
  const apply = spyOnAppliedDrafts(t);
  await engine.transactAsync(async (tx) => {
    for (const id of ids) await tx.events.cancel({ topic: "t", ids: [id] });
    for (const id of ["7", "late"]) await tx.events.publish(event(id));
    await tx.events.cancel({ topic: "t", ids: ["late"] });
  });
  assert.deepEqual(
    apply.mock.calls.map(({ result }) => result),
    [ids.length],
  );
  const { items } = await engine.events.listPending({ topic: "t" });
  assert.deepEqual(
    items.map(({ id }) => id),
    ["7"],
  );
});

for (const isDisturbed of [false, true]) {
  test(`a transaction drafts the replacement of many events, disturbed: ${isDisturbed}`, async (t) => {
    const { engine } = await openLimitsTestEngine();
    t.after(() => engine.close({ timeoutMs: 0 }));
    const ids = Array.from({ length: 1600 }, (_, n) => n);
    await engine.events.publishBatch(ids.slice(100).map(event));
    await engine.events.publish({ ...event(0), in: 0 });
    const { drafts } = engine.shardParts.shard;
    const build = drafts.build.bind(drafts);
    t.mock.method(drafts, "build", async (...args: Parameters<typeof build>) => {
      const drafted = await build(...args);
      await engine.events.publish(event(1));
      if (isDisturbed) await engine.events.cancel({ topic: "t", ids: ["500"] });
      return drafted;
    });
    const apply = spyOnAppliedDrafts(t);
    await engine.transactAsync(async (tx) => {
      for (const id of ids)
        await tx.events.publish({ ...event(id), payload: "new" }, { replace: true });
    });
    assert.deepEqual(
      apply.mock.calls.map(({ result }) => result),
      [isDisturbed ? 1501 : 1502],
    );
    assert.equal((await engine.stats()).eventsPending, ids.length);
    assert.equal((await engine.events.publish(event(700))).duplicate, true);
    assert.equal(await engine.events.cancel({ topic: "t", ids: ids.map(String) }), ids.length);
  });
}

for (const options of [
  { replace: true },
  { replace: true, keepTime: true },
  { replace: "unless-running", maxWaitMs: 70_000 },
] as const) {
  test(`repeated ids with ${JSON.stringify(options)} end as they do one by one`, async (t) => {
    const db = await open(":memory:");
    t.after(() => db.close());
    const eventsOf = (topic: string) =>
      Array.from({ length: 50 }, (_, n) => {
        return { topic, id: String((n * n) % 13), payload: String(n), in: 60_000 + 500 * n };
      });
    for (const topic of ["t", "u"]) await db.events.publish({ ...event(1), topic });
    await db.transactAsync(async (tx) => {
      for (const each of eventsOf("t")) await tx.events.publish(each, options);
    });
    for (const each of eventsOf("u")) await db.events.publish(each, options);
    const pendingOf = async (topic: string) => {
      const { items } = await db.events.listPending({ topic });
      return items.map(({ id, at, payload }) => `${id} ${at} ${Buffer.from(payload)}`).toSorted();
    };
    assert.deepEqual(await pendingOf("t"), await pendingOf("u"));
  });
}

test("a drafted reschedule that a quota refuses is not repeated", async (t) => {
  const db = await open(":memory:");
  t.after(() => db.close());
  await db.events.publishBatch(
    Array.from({ length: 1600 }, (_, n) => ({ topic: "t", id: String(n), payload: "x" })),
  );
  let refusals = 0;
  db.shardParts.topics.model.onStored = () => {
    refusals++;
    throw new CronosError("LIMIT_EXCEEDED", "Too many pending events");
  };
  const at = db.clock.now() + 60_000;
  await assert.rejects(
    db.transactAsync((tx) => tx.events.reschedule({ topic: "t", prefix: "" }, at)),
    { code: "LIMIT_EXCEEDED" },
  );
  assert.equal(refusals, 1);
});

test("a reschedule that a quota refuses in its steps is not repeated in one step", async (t) => {
  const db = await open(":memory:");
  t.after(() => db.close());
  await db.events.publishBatch(
    Array.from({ length: 1600 }, (_, n) => ({ topic: "t", id: String(n), payload: "x" })),
  );
  const { model } = db.shardParts.topics;
  t.mock.method(model.changes.preparer, "isUseful", () => false);
  let refusals = 0;
  model.onStored = () => {
    refusals++;
    throw new CronosError("LIMIT_EXCEEDED", "Too many pending events");
  };
  const at = db.clock.now() + 60_000;
  await assert.rejects(
    db.transactAsync((tx) => tx.events.reschedule({ topic: "t", prefix: "" }, at)),
    { code: "LIMIT_EXCEEDED" },
  );
  assert.deepEqual([refusals, (await db.stats()).eventsPending], [1, 0]);
});
