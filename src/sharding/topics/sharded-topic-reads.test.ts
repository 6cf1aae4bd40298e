import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { TopicShards } from "../../../test/support/sharded-topics.ts";
import type { SearchPage } from "../../engine/monitor/search-events.ts";

const topics = ["a", "b", "c", "d", "e"];

/** Each topic has 3 dead letters, 3 events that wait and 2 that are not due. */
async function filled(t: TestContext): Promise<TopicShards> {
  const world = await TopicShards.start(t);
  for (const topic of topics) {
    await world.done(world.events.configureTopic(topic, { maxAttempts: 1, partitions: 2 }));
    await world.publish(topic, 6);
    await world.publish(topic, 2, { from: 6, in: 3_600_000 });
  }
  for (const topic of [...topics, ...topics.toReversed(), ...topics]) {
    const take = world.events.takeEncoded({ topic, group: "g", count: 1, waitMs: 0 });
    const [{ deliveryId = "" } = {}] = await world.done(take.taken);
    await world.done(world.events.settleEncoded(deliveryId, { ok: false, error: `no ${topic}` }));
  }
  return world;
}

async function allPages<Item>(
  read: (after?: string) => Promise<SearchPage<Item>>,
): Promise<Item[]> {
  const items: Item[] = [];
  for (let page = await read(); ; page = await read(page.next)) {
    items.push(...page.items);
    if (page.next === undefined) return items;
  }
}

test("the monitor's results do not depend on the topics' shards", async (t) => {
  const world = await filled(t);
  const monitor = world.all.engine(0).monitors.of("global");
  const now = world.all.time.now();
  const axis = { from: now - 7_200_000, to: now + 7_200_000, bins: 3, scale: "linear" } as const;
  const shown = async () => ({
    topics: (await monitor.topics([...topics, "none"])).map((each) => ({ ...each, shard: 0 })),
    groups: (await monitor.groups(topics.map((topic) => ({ topic, group: "g" })))).map((each) => {
      return [each?.topic, each?.waiting, each?.dead];
    }),
    timeline: { ...(await monitor.timeline({ ...axis, limit: 4 })), now: 0 },
    events: await allPages((after) => monitor.search({ limit: 3, after })),
    none: await monitor.search({ id: "none" }),
    newest: await allPages((after) => monitor.deadLetters({ limit: 4, after })),
    oldest: await allPages((after) => monitor.deadLetters({ limit: 2, order: "oldest", after })),
    errors: await monitor.deadErrors({}),
    life: await monitor.eventDetails("b", "b-7"),
    wrong: await monitor.search({ topic: "b", group: "none" }).catch(String),
  });
  const before = await world.done(shown());
  assert.deepEqual([before.events.length, before.newest.length], [40, 15]);
  for (const [at, shard] of [1, 2, 0, 1, 1].entries()) await world.move(topics[at] ?? "", shard);
  assert.deepEqual(await world.done(shown()), before);
  assert.equal((await world.done(monitor.topics(["b"])))[0]?.shard, 2);
});

test("tasks work on the topics of other shards, and their rates are recorded", async (t) => {
  const world = await filled(t);
  const { monitors } = world.all.engine(0);
  await world.move("a", 1);
  monitors.recordRates(1_000);
  const monitor = monitors.of("global");
  const start = (action: "cancel" | "purge", dryRun: boolean) => {
    return world.done(monitor.startTask({ action, filter: { topic: "a" }, dryRun }));
  };
  const tasks = [
    await start("cancel", true),
    await start("cancel", false),
    await start("purge", false),
  ];
  assert.deepEqual(
    tasks.map(({ state, matched }) => `${state} ${matched}`),
    ["done 5", "done 5", "done 3"],
  );
  assert.equal((await start("cancel", true)).matched, 0);
  await world.pass(2_000);
  await world.publish("a", 7, { from: 100 });
  await world.pass(2_000);
  const sum = world.all
    .engine(0)
    .series("_server")
    .query("SELECT sum(published) FROM topics WHERE topic = 'a'");
  assert.match(JSON.stringify(await world.done(sum)), /\b7\b/);
});

test("a task counts the events of a step whose reply was lost", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 1);
  await world.publish("t", 700, { in: 1e7 });
  const { local: own } = world.all.engine(1).monitors;
  const step = own.step.bind(own);
  own.step = (task) => step(task).finally(() => world.all.kill(1));
  const monitor = world.all.engine(0).monitors.of("global");
  const { id } = await world.done(monitor.startTask({ action: "cancel", filter: { topic: "t" } }));
  await world.all.restart(1);
  await world.rest(2_000);
  const { state, matched } = await monitor.task(id);
  assert.deepEqual([state, matched], ["done", 700]);
});
