/** A follower loads only what has changed, in slices, and must equal one that has loaded all. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { logIndex } from "../../src/base/ids.ts";
import { noMetrics } from "../../src/engine/common/metrics.ts";
import { resolveEngineSettings } from "../../src/engine/common/settings.ts";
import { Engine } from "../../src/engine/engine.ts";
import { readPartitionEndOffset } from "../../src/models/events/topics/partition-checkpoint.ts";
import { nextSlice } from "../../src/ports/scheduler.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { SimulatedClock } from "../../src/ports/simulated-clock.ts";
import { FollowerLogApplier } from "../../src/shard/follower.ts";
import { openReplica } from "../../src/shard/replica.ts";
import { openMemoryTree } from "../../src/store/memory/memory-tree.ts";
import { memoryEngine } from "../support/memory-engine.ts";
import { pick } from "../support/random-event-calls.ts";
import { seeds } from "../support/torture.ts";

const HOUR_MS = 3_600_000;
/** Longer than the pause between two refreshes. */
const REFRESH_MS = 10;

async function startPair(t: TestContext) {
  const clock = new SimulatedClock();
  const { engine: leader, log } = await memoryEngine(clock);
  leader.shardParts.shard.holdLog(() => logIndex(1));
  const base = openMemoryTree();
  const rows = new FollowerLogApplier({ replica: openReplica(base, 200_000), clock });
  const until = async <T>(work: Promise<T> | T): Promise<T> => {
    const state = { isDone: false };
    const result = Promise.resolve(work).finally(() => (state.isDone = true));
    result.catch(() => {});
    while (!state.isDone) await clock.advance(0);
    return result;
  };
  const catchUp = async (): Promise<void> => {
    await clock.advance(REFRESH_MS);
    for await (const record of log.read(logIndex(rows.index + 1))) {
      await until(rows.backpressure());
      await until(rows.applyInSlices(record));
    }
  };
  const follow = (): Engine => {
    const deps = { settings: resolveEngineSettings({}), metrics: noMetrics, warn: assert.fail };
    return Engine.follow({ ...deps, rows, base, clock, random: new SeededRandom(1) });
  };
  const follower = follow();
  t.after(() => until(Promise.all([follower.close(), leader.close()])));
  return { clock, leader, log, follower, rows, follow, catchUp, until };
}

async function stateOf(engine: Engine): Promise<unknown> {
  const { events } = engine;
  const topics = await events.listTopics();
  const details = topics.map(async ({ topic }) => ({
    groups: await events.listGroups(topic),
    schedules: await events.listSchedules(topic),
    pending: await events.listPending({ topic }),
    dead: await events.listDeadLetters({ topic }),
  }));
  const { snapshotAgeMsMax: _, ...stats } = await engine.stats();
  const points = await engine.series("db").query("SELECT * FROM /./ GROUP BY *");
  const partitions = await events.listPartitions();
  return { topics, partitions, details: await Promise.all(details), stats, points };
}

function randomChange(
  leader: Engine,
  random: SeededRandom,
  clock: SimulatedClock,
): Promise<unknown> {
  const now = clock.now();
  const { events } = leader;
  const topic = pick(random, ["a", "b", "c", "d"]);
  const group = pick(random, ["g", "h"]);
  const name = `n${random.below(4)}`;
  const publish = (more: object) => {
    const event = () => {
      const [id, meta] = [`e${random.below(1e9)}`, { k: `k${random.below(3)}` }];
      return { topic, id, at: now, payload: "x", meta, ...more };
    };
    return events.publishBatch(Array.from({ length: 1 + random.below(5) }, event));
  };
  const respond = async (): Promise<void> => {
    const worker = events.work({ topic, group, onFailure: () => {} }, async (event) => {
      const options = pick(random, [undefined, { delayMs: HOUR_MS }, { final: true }]);
      if (options !== undefined) await event.nack("failed", options);
    });
    for (let turns = random.below(12); turns > 0; turns--) await nextSlice(clock);
    await worker.close();
  };
  return pick<() => Promise<unknown>>(random, [
    () => publish({}),
    () => publish({ at: now + random.below(200) }),
    () => publish({ priority: 1 + random.below(3) }),
    () => events.configureTopic(topic, { partitions: 2 }),
    () => events.createGroup(group, topic),
    respond,
    respond,
    respond,
    () => events.limitGroup(group, topic, { perKey: { tag: "k", ordered: true } }),
    () =>
      events.seekGroup(group, topic, { position: pick(random, ["earliest", "latest"] as const) }),
    () => events.cancel({ topic, prefix: "" }),
    () => events.redriveDeadLetters({ topic }),
    () => events.pauseTopic(topic, random.below(3) === 0),
    () => events.schedule({ topic, name, cron: "0 0 1 1 *", payload: "x" }),
    () => events.deleteSchedule(topic, name),
    () => (random.below(3) === 0 ? events.deleteTopic(topic) : events.deleteGroup(group, topic)),
    () => leader.series("db").write(`${topic},host=${name} ${group}=${random.below(9)} ${now}`),
    () => leader.series("db").query(`DROP SERIES WHERE host = '${name}'`),
  ])();
}

for (const seed of seeds(2, 40)) {
  test(`a refreshed follower equals a new one (seed ${seed})`, async (t) => {
    const { clock, leader, follower, follow, catchUp, until } = await startPair(t);
    const random = new SeededRandom(seed);
    await until(leader.series("db").query("CREATE DATABASE db"));
    let done = 0;
    for (let round = 0; round < 80; round++) {
      for (let left = 1 + random.below(4); left > 0; left--) {
        // A change fails if its topic or group does not exist.
        await until(randomChange(leader, random, clock)).then(
          () => done++,
          () => {},
        );
      }
      await catchUp();
      await until(follower.refresh());
      const fresh = follow();
      const expected = await until(stateOf(fresh));
      await until(fresh.close());
      assert.deepEqual(await until(stateOf(follower)), expected, `round ${round}`);
    }
    assert.ok(done > 80, `${done} changes`);
  });
}

async function pairWithLargeChange(t: TestContext) {
  const pair = await startPair(t);
  const { leader, follower, catchUp, until } = pair;
  await until(leader.series("db").query("CREATE DATABASE db"));
  await catchUp();
  await until(follower.refresh());
  const lines = Array.from({ length: 12_000 }, (_, n) => `m${n} v=1 1`);
  await until(leader.series("db").write(lines.join("\n")));
  await until(leader.events.publish({ id: "e", topic: "t", payload: "x", in: HOUR_MS }));
  await catchUp();
  const counts = async (): Promise<number[]> => {
    const [series] = await follower.series("db").query("SELECT v FROM m11999");
    return [series?.rows.length ?? 0, (await follower.events.listTopics()).length];
  };
  return { ...pair, counts };
}

test("a large refresh takes slices, and readers see the old state until its end", async (t) => {
  const { clock, follower, until, counts } = await pairWithLargeChange(t);
  const refreshed = follower.refresh();
  assert.ok(refreshed !== undefined);
  const duringPause = nextSlice(clock).then(() => {
    assert.equal(follower.refresh(), refreshed);
    return counts();
  });
  assert.deepEqual(await until(duringPause), [0, 0]);
  await until(refreshed);
  assert.deepEqual(await until(counts()), [1, 1]);
});

test("a change that arrives during a refresh is found by the next one", async (t) => {
  const { clock, leader, follower, rows, log, until } = await pairWithLargeChange(t);
  await until(leader.events.createGroup("g", "t"));
  const records = [];
  for await (const record of log.read(logIndex(rows.index + 1))) records.push(record);
  const refreshed = follower.refresh();
  for (const record of records) rows.apply(record);
  await until(refreshed);
  assert.equal((await until(follower.events.listGroups("t"))).length, 0);
  await clock.advance(REFRESH_MS);
  await until(follower.refresh());
  assert.equal((await until(follower.events.listGroups("t"))).length, 1);
});

test("a follower that closes during a refresh releases both snapshots", async (t) => {
  const { follower, rows, until } = await pairWithLargeChange(t);
  const snapshot = rows.snapshot.bind(rows);
  let held = 0;
  t.mock.method(rows, "snapshot", () => {
    const taken = snapshot();
    held++;
    const release = (): void => (held--, taken.release());
    return { get: taken.get.bind(taken), range: taken.range.bind(taken), release };
  });
  const refreshed = follower.refresh();
  assert.equal(held, 2);
  await until(Promise.all([follower.close(), refreshed]));
  assert.equal(held, 0);
});

test("a refresh reads no rows of unchanged topics", async (t) => {
  const { leader, follower, rows, catchUp, until } = await startPair(t);
  for (let n = 0; n < 200; n++) await until(leader.events.createGroup("g", `t${n}`));
  await catchUp();
  await until(follower.refresh());
  await until(leader.events.publish({ id: "e", topic: "t7", payload: "x", in: 0 }));
  await catchUp();
  const snapshot = rows.snapshot.bind(rows);
  let reads = 0;
  t.mock.method(rows, "snapshot", () => {
    const taken = snapshot();
    return {
      get: (key: string) => (reads++, taken.get(key)),
      range: (...args: Parameters<typeof taken.range>) => (reads++, taken.range(...args)),
      release: () => taken.release(),
    };
  });
  await until(follower.refresh());
  assert.ok(reads < 200, `${reads} reads for 200 topics`);
  assert.equal((await until(follower.stats())).eventsReady, 1);
});

test("while many topics are loaded, the rows of each one match its state in memory", async (t) => {
  const { clock, leader, follower, catchUp, until } = await startPair(t);
  const topics = Array.from({ length: 100 }, (_, n) => `t${n}`);
  const publish = (id: string) =>
    leader.events.publishBatch(topics.map((topic) => ({ topic, id, payload: "x", in: HOUR_MS })));
  await until(publish("a"));
  await catchUp();
  await until(follower.refresh());
  await until(publish("b"));
  await catchUp();
  const { model, shard } = follower.shardParts.topics;
  const refreshed = follower.refresh();
  const loadedCounts = new Set<number>();
  const look = async (): Promise<void> => {
    for (; follower.refresh() === refreshed; await nextSlice(clock)) {
      const snapshot = shard.snapshot();
      let events = 0;
      for (const partition of Array.from(model.catalog.topics()).flatMap(
        (each) => each.partitions,
      )) {
        for (const view of [shard.tip, snapshot])
          assert.equal(readPartitionEndOffset(view, partition), partition.nextOffset);
        events += partition.nextOffset;
      }
      snapshot.release();
      loadedCounts.add(events - topics.length);
    }
  };
  await until(look());
  assert.ok([...loadedCounts].filter((count) => count > 0 && count < 100).length >= 2);
  assert.equal((await until(follower.stats())).eventsPending, 200);
});
