import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";
import { dayMs, openLibrary, ignoreFailures } from "../../../../test/support/library-database.ts";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import { must } from "../../../base/assert.ts";
import { eventIdOf } from "../messages/stored-event.ts";
import { eventResultKey } from "../topics/rows.ts";

const event = { topic: "t", id: "a", payload: "x" };

test("a result is removed with its event, even if it was stored after the retention period", async (t) => {
  const fixture = await EngineFixture.start(t);
  const { events } = fixture.engine;
  await events.configureTopic("t", { retentionMs: 60_000, dedupTtlMs: dayMs });
  await events.setFailurePolicy("t", { retry: { backoffMs: 600_000 } });
  events.work({ topic: "t", storeResults: true, ...ignoreFailures }, ({ id, attempt }) => {
    if (id === "late" && attempt === 1) throw new Error("Not yet");
    return `result of ${id}`;
  });
  await events.publishBatch([event, { ...event, id: "late" }]);
  await fixture.advance(1000);
  assert.equal((await events.result("t", "a"))?.result, "result of a");
  await fixture.advance(700_000);
  assert.equal(await events.result("t", "a"), undefined);
  assert.equal((await events.result("t", "late"))?.result, "result of late");
  await fixture.advance(4 * dayMs);
  const rows = fixture.engine.durableRows.view.range(
    eventResultKey(0, 0, 0),
    eventResultKey(99, 0, 0),
  );
  assert.deepEqual([...rows], []);
});

test("a purged dead letter is not reported as a success", async (t) => {
  const { events, clock } = await openLibrary(t);
  events.work({ topic: "t" }, (each) => each.nack("No", { final: true, stack: "here" }));
  await events.publish(event);
  await clock.advance(0);
  const dead = { state: "dead", updates: 0, error: "No", stack: "here" };
  assert.deepEqual(await events.result("t", "a"), dead);
  await events.purgeDeadLetters({ topic: "t" });
  assert.equal((await events.result("t", "a"))?.state, "dead");
});

test("groups other than workers neither end a job nor delay its result", async (t) => {
  const { events, clock } = await openLibrary(t);
  await events.createGroup("workers", "t");
  await events.createGroup("abandoned", "t");
  events.work({ topic: "t", group: "audit", storeResults: true }, () => "seen");
  await events.publish(event);
  await clock.advance(0);
  assert.equal((await events.result("t", "a"))?.state, "ready");
  events.work({ topic: "t", storeResults: true }, () => "done");
  assert.equal((await events.result("t", "a", { waitMs: Infinity }))?.result, "done");
});

test("dead-letter topics that name each other do not pass an event around", async (t) => {
  const { events, clock } = await openLibrary(t);
  const seen: unknown[] = [];
  for (const [topic, deadLetterTopic] of [
    ["t", "u"],
    ["u", "t"],
  ] as const) {
    await events.setFailurePolicy(topic, { deadLetterTopic, retry: { attempts: 1 } });
    events.work({ topic }, (each) => {
      seen.push(each.meta);
      return each.nack("No");
    });
  }
  await events.publish(event);
  await clock.advance(60_000);
  const tags = { "cronos.topic": "t", "cronos.error": "No", "cronos.attempts": "1" };
  assert.deepEqual(seen, [{}, tags]);
});

test("results and waits follow a topic that is divided among shards", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 1);
  await world.publish("t", 8);
  const ids = Array.from({ length: 8 }, (_, n) => `t-${n}`);
  const waits = ids.map((id) => world.events.result("t", id, { waitMs: Infinity }));
  await world.divide(
    "t",
    world.homesOf("t").map((_, partition) => partition % 3),
  );
  const { inbox } = await world.subscribe({ topic: "t", group: "g", credits: 8, batchSize: 1 });
  for (const { deliveryId, events } of inbox.deliveries) {
    const result = eventIdOf(must(events[0]).bytes);
    await world.done(world.events.reportProgress(deliveryId, "half"));
    await world.done(world.events.settleEncoded(deliveryId, { ok: true, result }));
  }
  assert.deepEqual(
    (await world.done(Promise.all(waits))).map((each) => each?.result),
    ids,
  );
  await world.move("t", 2);
  assert.equal((await world.done(world.events.result("t", "t-3")))?.result, "t-3");
});
