import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../../../test/support/engine-fixture.ts";
import { watchWithoutGroup } from "../../../test/support/private-watch.ts";
import { hasCode } from "../../../test/support/test-shard.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import type { EncodedSubscribeOptions } from "./encoded-events.ts";

test("a private subscription resumes after any delivery exactly once, across restarts", async (t) => {
  const random = new SeededRandom(3);
  const db = await EngineFixture.start(t, { topic: { partitions: 5 } });
  const got: string[] = [];
  let resumeId: string | undefined;
  for (let round = 0; round < 40; round++) {
    const first = round * 20;
    await db.publishRange(first, first + random.below(20), db.now + random.below(500));
    await db.advance(random.below(300));
    if (round % 8 === 0) await db[round % 16 === 0 ? "restart" : "kill"](10);
    const options = resumeId === undefined ? {} : { resumeId };
    const part = await watchWithoutGroup(db, options, random.below(25));
    got.push(...part.got);
    ({ resumeId } = part);
  }
  await db.advance(1000);
  got.push(...(await watchWithoutGroup(db, { resumeId: resumeId ?? "" })).got);
  const stored: string[] = [];
  for await (const { partition, offset } of db.events.replay({ topic: "t" })) {
    stored.push(`${partition}/${offset}`);
  }
  assert.ok(stored.length > 200);
  assert.deepEqual(got.toSorted(), stored.toSorted());
});

test("an id issued before a priority's first event is still valid", async (t) => {
  const db = await EngineFixture.start(t, { topic: { partitions: 2 } });
  const meta = { partition_key: "b" };
  const isOf = { partition: (await db.publish("a", db.now, { meta })).partition };
  const before = [
    await watchWithoutGroup(db),
    await watchWithoutGroup(db, { from: 1 }),
    await watchWithoutGroup(db, isOf),
  ];
  const urgent = await db.publish("b", db.now, { meta, priority: 1 });
  assert.equal(urgent.partition, isOf.partition + 2);
  for (const [k, { resumeId }] of before.entries()) {
    const options = { resumeId, ...(k === 2 ? isOf : {}) };
    const { got, resumeId: next } = await watchWithoutGroup(db, options);
    assert.deepEqual(got, [`${urgent.partition}/0`]);
    assert.deepEqual((await watchWithoutGroup(db, { ...options, resumeId: next })).got, []);
  }
});

test("a priority first used during the subscription is included in later ids", async (t) => {
  const db = await EngineFixture.start(t);
  const inbox = await db.subscribe({ group: "" });
  await db.publish("a");
  await db.publish("b", db.now, { priority: 1 });
  await db.waitForIdle();
  assert.deepEqual(inbox.ids, ["a", "b"]);
  const id = inbox.subscription.resumeId(inbox.deliveries[1]?.deliveryId) ?? "";
  inbox.subscription.resumeId(inbox.deliveries[0]?.deliveryId);
  assert.deepEqual((await watchWithoutGroup(db, { resumeId: id })).got, ["0/0"]);
  assert.deepEqual(
    (await watchWithoutGroup(db, { resumeId: inbox.subscription.resumeId() ?? "" })).got,
    [],
  );
});

test("a subscriber to a topic without events resumes after a server restart", async (t) => {
  const db = await EngineFixture.start(t);
  const waiting = await db.subscribe({ group: "", topic: "news" });
  const resumeId = waiting.subscription.resumeId() ?? "";
  await db.kill();
  assert.deepEqual((await watchWithoutGroup(db, { topic: "news", resumeId })).got, []);
  await db.publish("a", db.now, { topic: "news" });
  assert.equal((await watchWithoutGroup(db, { topic: "news", resumeId })).got.length, 1);
  await assert.rejects(
    watchWithoutGroup(db, { resumeId: (await watchWithoutGroup(db, { topic: "news" })).resumeId }),
  );
});

test("events that fire before the first delivery are not missed, for any start position", async (t) => {
  const db = await EngineFixture.start(t, { topic: { partitions: 2 } });
  const publish = (id: string, partition: number) => {
    const meta = { partition_key: partition === 0 ? "a" : "b" };
    return db.publish(`${id}${partition}`, db.now, { meta });
  };
  for (const id of ["a", "b", "c"]) for (const partition of [0, 1]) await publish(id, partition);
  const begun = [
    await watchWithoutGroup(db, { from: "latest" }),
    await watchWithoutGroup(db, { from: 2 }, 0),
    await watchWithoutGroup(db, { partition: 1 }, 1),
  ];
  assert.deepEqual(
    begun.map(({ got }) => got),
    [[], [], ["1/0"]],
  );
  for (const partition of [0, 1]) await publish("d", partition);
  await db.waitForIdle();
  const [latest, offset, one] = begun.map(({ resumeId }) => ({ resumeId }));
  const sorted = async (options: Partial<EncodedSubscribeOptions>) => {
    return (await watchWithoutGroup(db, options)).got.toSorted();
  };
  assert.deepEqual(await sorted({ ...latest, from: "latest" }), ["0/3", "1/3"]);
  assert.deepEqual(await sorted({ ...offset }), ["0/2", "0/3", "1/2", "1/3"]);
  assert.deepEqual(await sorted({ ...one, partition: 1 }), ["1/1", "1/2", "1/3"]);
});

test("a redelivered event does not move the position back", async (t) => {
  const db = await EngineFixture.start(t);
  await db.publishRange(0, 3);
  const inbox = await db.subscribe({ group: "" });
  const ids = inbox.deliveries.map(({ deliveryId }) => inbox.subscription.resumeId(deliveryId));
  assert.equal(new Set(ids).size, 3);
  await inbox.subscription.nack(inbox.deliveries[0]?.deliveryId ?? "", "no");
  await db.advance(2000);
  const again = inbox.deliveries[3];
  assert.deepEqual([inbox.ids[3], again?.attempt], ["e0", 2]);
  assert.equal(inbox.subscription.resumeId(again?.deliveryId), ids[2]);
});

test("an id from another subscription is rejected, and a named group has no id", async (t) => {
  const db = await EngineFixture.start(t, { topic: { partitions: 2 } });
  await db.publishRange(0, 5);
  const { resumeId } = await watchWithoutGroup(db);
  const inGroup = await db.subscribe({ resumeId: "ignored" });
  assert.equal(inGroup.subscription.resumeId(), undefined);
  const deliveryId = inGroup.deliveries[0]?.deliveryId ?? "";
  const wrong: readonly Partial<EncodedSubscribeOptions>[] = [
    { resumeId: "" },
    { resumeId: "nonsense" },
    { resumeId: `${resumeId}A` },
    { resumeId: deliveryId },
    { resumeId, partition: 0 },
    { resumeId, topic: "other" },
    { resumeId: (await watchWithoutGroup(db, { partition: 1 })).resumeId },
    { resumeId: (await watchWithoutGroup(db, { partition: 1 })).resumeId, partition: 0 },
  ];
  for (const options of wrong) {
    await assert.rejects(
      watchWithoutGroup(db, options),
      hasCode("INVALID_ARGUMENT"),
      JSON.stringify(options),
    );
  }
  await db.events.deleteTopic("t");
  await db.events.configureTopic("t", { partitions: 2 });
  await assert.rejects(
    watchWithoutGroup(db, { resumeId }),
    /must be from a subscription to topic t/,
  );
});
