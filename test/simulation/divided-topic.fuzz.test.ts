/**
 * A topic whose partitions keep moving among three shards must behave like a single-shard topic.
 * Random calls compare receipts, paginated listings, replays, groups and dead letters.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import type { GroupInfo, Page } from "../../src/engine/events/events-api.ts";
import type { NamespaceEventsApi } from "../../src/engine/events/events-service.ts";
import { decodeEvent } from "../../src/models/events/messages/stored-event.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { TopicShards } from "../support/sharded-topics.ts";
import { reportSeedOnFailure, seeds } from "../support/torture.ts";

const STEPS = 120;
const PARTITIONS = 5;
/** These fields are ignored because they depend on how long calls take. */
const times = /^(?:createdAt|deadAt|lastRebalanceAt|memberOffsets)$/;

type Call = (
  events: NamespaceEventsApi,
  topic: string,
  front: NamespaceEventsApi,
) => Promise<unknown>;

/** Sorts groups by name, because their order changes when a topic is reopened. */
function byName(groups: readonly GroupInfo[]): GroupInfo[] {
  return groups.toSorted((a, b) => a.group.localeCompare(b.group));
}

async function allPages<Item>(read: (after: { after?: string }) => Promise<Page<Item>>) {
  const items: Item[] = [];
  for (let page = await read({}); ; page = await read({ after: page.next })) {
    items.push(...page.items);
    if (page.next === undefined) return items;
  }
}

/** Consumes all ready events of the group and fails a third of them. */
async function work(events: NamespaceEventsApi, topic: string, group: string): Promise<string[]> {
  const ids: string[] = [];
  for (;;) {
    const taken = await events.takeEncoded({ topic, group, count: 7, waitMs: 0 }).taken;
    if (taken.length === 0) return ids.sort();
    assert.ok(taken.length <= 7);
    for (const { deliveryId, events: own } of taken) {
      const { id, offset } = decodeEvent(own[0] as (typeof own)[number]);
      await events.settleEncoded(deliveryId, offset % 3 ? { ok: true } : { ok: false, error: id });
      ids.push(id);
    }
  }
}

function randomTransaction(world: TopicShards, random: SeededRandom, at: number): Call {
  const ids = Array.from({ length: 4 }, () => `e${random.below(60)}`);
  const options = { replace: random.below(2) === 0 };
  return async (events, topic) => {
    await world.transact(async (tx) => {
      for (const id of ids.slice(1)) await tx.publish({ topic, id, at, payload: "x" }, options);
      await tx.cancel({ topic, ids: ids.slice(0, 2) });
    });
    return events.listPartitions(topic);
  };
}

function randomCall(random: SeededRandom, start: number, hasKeys: boolean): Call {
  const id = (): string => `e${random.below(60)}`;
  const ids = Array.from({ length: 1 + random.below(6) }, id);
  const group = `group-${"xy"[random.below(2)]?.repeat(5)}`;
  const limit = 1 + random.below(5);
  const timeOf = (): number => start + (random.below(2) ? 1e9 : -1e6) + random.below(20);
  const batch = ids.map((each) => ({
    id: each,
    at: timeOf(),
    payload: random.below(20) === 0 ? "" : "x",
    meta: hasKeys && random.below(2) === 0 ? { partition_key: random.below(9) } : {},
  }));
  const [first] = batch as [(typeof batch)[number]];
  const at = timeOf();
  const partition = random.below(PARTITIONS + 1);
  const offset = random.below(14);
  const sent = (topic: string) => batch.map((each) => ({ ...each, topic }));
  const calls: Call[] = [
    ...Array.from({ length: 5 }, (): Call => (_, topic, front) => front.publishBatch(sent(topic))),
    (_, topic, front) => front.publish({ ...first, topic }),
    (_, topic, front) => front.publishBatch(sent(topic), { replace: true }),
    (events, topic) => events.cancelEvents({ topic, ids }),
    (events, topic) => events.cancel({ topic, prefix: `e${offset}` }),
    (events, topic) => events.rescheduleEvents({ topic, ids: [first.id] }, at),
    (events, topic) => Promise.all([events.get(topic, first.id), events.eventState(topic, "e1")]),
    (events, topic) => allPages((after) => events.listPending({ topic, limit, ...after })),
    (events, topic) => allPages((after) => events.listDeadLetters({ topic, limit, ...after })),
    (events, topic) => work(events, topic, group),
    (events, topic) => work(events, topic, group),
    (events, topic) => events.redriveDeadLetters({ topic, ids }),
    (events, topic) => events.purgeDeadLetters({ topic, group, ids }),
    (events, topic) => events.seekGroup(group, topic, { position: { offset } }),
    (events, topic) => events.seekGroup(group, topic, { partition, position: "earliest" }),
    (events, topic) => events.createGroup(group, topic),
    (events, topic) =>
      limit === 1
        ? events.deleteGroup(group, topic)
        : events.getGroup(group).then((all) => all.filter((each) => each.topic === topic)),
    (events, topic) => events.pauseGroup(group, topic, false),
    (events, topic) => events.configureTopic(topic, { ackTimeoutMs: 1e6 + limit }),
    (events, topic) => events.listPartitions(topic),
    (events, topic) => events.listGroups(topic).then(byName),
    async (events, topic) => {
      const lists = [
        events.listTopics(),
        events.listGroups().then(byName),
        events.listPartitions(),
      ] as const;
      return (await Promise.all(lists)).flat().filter((each) => each.topic === topic);
    },
    async (events, topic) => {
      const replayed = [];
      const options = { topic, count: 9 * limit, ...(limit === 2 && { partition }) };
      for await (const event of events.replay(options)) replayed.push(event);
      return replayed;
    },
  ];
  return calls[random.below(calls.length)] as Call;
}

async function run(t: TestContext, seed: number): Promise<void> {
  const world = await TopicShards.start(t, { seed, delayMsMax: 2 });
  const random = new SeededRandom(seed);
  const { events } = world;
  const start = world.all.time.now();
  for (const topic of ["whole", "parts"]) {
    await world.done(events.configureTopic(topic, { partitions: PARTITIONS, maxAttempts: 1 }));
  }
  const answer = async (call: Call, topic: string, front: number): Promise<unknown> => {
    const result = await world.done(call(events, topic, world.eventsAt(front)).catch(String));
    const text = JSON.stringify(result ?? null, (name, value: unknown) => {
      // The lag counts cancelled events until a group has passed them, or is read again.
      return times.test(name) ? 0 : value instanceof Map ? [...value.keys()] : value;
    });
    return JSON.parse(text.replaceAll(topic, "t"));
  };
  for (let step = 0; step < STEPS; step++) {
    if (step % 8 === 0) {
      const homes = Array.from({ length: PARTITIONS }, () => random.below(3));
      await world.divide("parts", homes);
      assert.deepEqual(world.homesOf("parts"), homes);
    }
    if (step % 50 === 49) await world.all.restart(1 + random.below(2));
    const call =
      step % 8 === 6
        ? randomTransaction(world, random, start + 1e9)
        : randomCall(random, start, seed % 2 === 0 && step > 20);
    const expected = await answer(call, "whole", 0);
    assert.deepEqual(await answer(call, "parts", random.below(3)), expected, `${step}: ${call}`);
  }
}

test("dead letters are listed by group name, whichever shard has created the group", async (t) => {
  const world = await TopicShards.start(t);
  const { events } = world;
  const topic = "t";
  await world.done(events.configureTopic(topic, { partitions: 2, maxAttempts: 1 }));
  await world.done(
    events.publishBatch("12345678".split("").map((id) => ({ topic, id, payload: "x" }))),
  );
  for (const [group, shard] of [
    ["billing", 1],
    ["audit", 2],
    ["mailer", 0],
  ] as const) {
    await world.divide(topic, [shard, shard]);
    await world.done(work(events, topic, group));
  }
  const list = (from = {}) =>
    world.done(allPages((after) => events.listDeadLetters({ topic, limit: 1, ...from, ...after })));
  const whole = await list();
  assert.deepEqual([...new Set(whole.map(({ group }) => group))], ["audit", "billing", "mailer"]);
  await world.divide(topic, [1, 2]);
  assert.deepEqual(await list(), whole);
  const { next } = await world.done(events.listDeadLetters({ topic, limit: 1 }));
  await world.done(events.deleteGroup("audit", topic));
  assert.deepEqual(
    await list({ after: next }),
    whole.filter(({ group }) => group !== "audit"),
  );
});

for (const seed of seeds(2, 30)) {
  test(`a divided topic behaves like an undivided one, seed ${seed}`, (t) =>
    reportSeedOnFailure(seed, () => run(t, seed)));
}
