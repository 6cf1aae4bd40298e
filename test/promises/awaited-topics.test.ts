/** A consumer may subscribe to a topic before it exists, and may have mistyped its name. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../support/engine-fixture.ts";

async function topicsOf(db: EngineFixture): Promise<string[]> {
  return (await db.events.listTopics()).map(({ topic }) => topic).sort();
}

test("a topic that only has subscribers is created by its first event", async (t) => {
  const db = await EngineFixture.start(t);
  const seen: string[] = [];
  const work = () => db.events.work({ topic: "later" }, ({ id }) => void seen.push(id));
  const first = work();
  await db.waitForIdle();
  assert.deepEqual(await topicsOf(db), ["t"]);
  assert.equal(db.events.counts().topics, 1);
  await first.close();
  assert.deepEqual(await db.events.getGroup("workers"), [], "Nothing is left of it");
  const second = work();
  await db.waitForIdle();
  assert.equal((await db.events.getGroup("workers")).length, 1);
  await db.events.publish({ topic: "later", id: "a", at: db.now, payload: "x" });
  await db.advance(10);
  assert.deepEqual(seen, ["a"]);
  assert.deepEqual(await topicsOf(db), ["later", "t"]);
  await second.close();
  assert.deepEqual(await topicsOf(db), ["later", "t"]);
});

test("a killed consumer leaves no topic behind, unless it started from latest", async (t) => {
  const db = await EngineFixture.start(t);
  db.events.work({ topic: "earliest" }, () => {});
  db.events.work({ topic: "latest", from: "latest" }, () => {});
  await db.waitForIdle();
  await db.kill();
  const groups = await db.events.getGroup("workers");
  assert.deepEqual(
    groups.map(({ topic }) => topic),
    ["latest"],
  );
  assert.deepEqual(await topicsOf(db), ["t"]);
  // The consumer receives the events published while it was down.
  await db.events.publish({ topic: "latest", id: "a", at: db.now, payload: "x" });
  const seen: string[] = [];
  const options = { topic: "latest", from: "latest" } as const;
  const worker = db.events.work(options, ({ id }) => void seen.push(id));
  await db.advance(10);
  assert.deepEqual(seen, ["a"]);
  await worker.close();
});

test("a topic name that looks mistyped causes a warning", async (t) => {
  const db = await EngineFixture.start(t);
  for (const topic of ["orders", "mails"]) await db.events.configureTopic(topic, {});
  for (const [topic, warning] of [
    ["ordres", "Topic ordres has no events yet: did you mean orders?"],
    ["orders", undefined],
    ["something else", undefined],
  ] as const) {
    const subscriber = { deliver: () => true, ended: () => {} };
    const subscription = await db.events.subscribeEncoded({ topic }, subscriber);
    assert.equal(subscription.warning, warning);
    await subscription.close();
  }
});
