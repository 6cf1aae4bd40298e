import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import type { SearchPage, SearchQuery } from "../../../engine/monitor/search-events.ts";

test("dividing a topic does not change what the monitor shows, and bulk tasks cover all its shards", async (t) => {
  const world = await TopicShards.start(t);
  const { events } = world;
  await world.done(events.configureTopic("t", { maxAttempts: 1, partitions: 4 }));
  for (let n = 0; n < 3; n++) {
    await world.publish("t", 8, { from: 20 * n });
    await world.publish("t", 4, { from: 20 * n + 10, in: 3_600_000 - n });
  }
  const take = events.takeEncoded({ topic: "t", group: "g", count: 9, waitMs: 0 });
  for (const { deliveryId } of await world.done(take.taken)) {
    await world.done(events.settleEncoded(deliveryId, { ok: false, error: "no" }));
  }
  const monitor = world.all.engine(0).monitors.of("global");
  const now = world.all.time.now();
  const axis = { from: now - 7_200_000, to: now + 7_200_000, bins: 3, scale: "linear" } as const;
  const all = async (read: (after?: string) => Promise<SearchPage<{ id: string }>>) => {
    const ids: string[] = [];
    for (let page = await read(); ; page = await read(page.next)) {
      ids.push(...page.items.map(({ id }) => id));
      if (page.next === undefined) return ids.join();
    }
  };
  const search = (query: SearchQuery) =>
    all((after) => monitor.search({ ...query, limit: 2, after }));
  const shown = async () => ({
    topic: { ...(await monitor.topics(["t"]))[0], partitionShards: 0, shard: 0 },
    group: { ...(await monitor.groups([{ topic: "t", group: "g" }]))[0], totals: 0 },
    timeline: (await monitor.timeline({ ...axis, limit: 1 })).topics,
    oldest: await search({}),
    newest: await search({ order: "newest", states: ["pending", "ready", "dead"] }),
    blocks: await search({ order: "any", prefix: "t-2" }),
    byId: await search({ id: "t-21" }),
    dead: await all((after) => monitor.deadLetters({ limit: 2, after })),
    errors: await monitor.deadErrors({}),
    life: await monitor.eventDetails("t", "t-1"),
  });
  const before = await world.done(shown());
  await world.divide("t", [1, 2, 0, 2]);
  assert.deepEqual(await world.done(shown()), before);
  assert.deepEqual((await world.done(monitor.topics(["t"])))[0]?.partitionShards, [1, 2, 0, 2]);
  for (const [action, matched] of [
    ["purge", 9],
    ["cancel", 27],
  ] as const) {
    const { id } = await world.done(monitor.startTask({ action, filter: { topic: "t" } }));
    await world.pass(100);
    const task = await world.done(monitor.task(id));
    assert.deepEqual([task.state, task.matched], ["done", matched]);
  }
});
