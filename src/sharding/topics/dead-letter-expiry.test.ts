import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../test/support/sharded-topics.ts";

const AGE_MS = 100_000;

for (const layout of ["moved", "divided"] as const) {
  test(`the dead letters of a ${layout} topic expire`, async (t) => {
    const world = await TopicShards.start(t);
    const settings = { partitions: 2, maxAttempts: 1, ackTimeoutMs: 100 };
    await world.done(world.events.configureTopic("t", settings));
    await world.subscribe({ topic: "t", group: "g", credits: 10, batchSize: 1, handlers: 10 });
    await world.publish("t", 10);
    await world.pass(2_000);
    const count = async (): Promise<number> =>
      (await world.done(world.events.listDeadLetters({ topic: "t" }))).items.length;
    const limit = () =>
      world.done(world.events.configureTopic("t", { deadLetterRetentionMs: AGE_MS }));
    if (layout === "moved") await limit().then(() => world.move("t", 2));
    else await world.divide("t", [1, 2]).then(limit);
    assert.equal(await count(), 10);
    await world.pass(AGE_MS + 61_000);
    assert.equal(await count(), 0);
  });
}
