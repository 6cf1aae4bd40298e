/** A leader and a follower in one process, random changes of the leader, and the state of either. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { logIndex } from "../../src/base/ids.ts";
import { noMetrics } from "../../src/engine/common/metrics.ts";
import { resolveEngineSettings } from "../../src/engine/common/settings.ts";
import { Engine } from "../../src/engine/engine.ts";
import { defineJob } from "../../src/jobs/define-job.ts";
import { createLibraryDatabase } from "../../src/jobs/with-jobs.ts";
import { defineWorkflow } from "../../src/jobs/workflows/define-workflow.ts";
import { nextSlice } from "../../src/ports/scheduler.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { SimulatedClock } from "../../src/ports/simulated-clock.ts";
import { FollowerLogApplier } from "../../src/shard/follower.ts";
import { openReplica } from "../../src/shard/replica.ts";
import { openMemoryTree } from "../../src/store/memory/memory-tree.ts";
import { memoryEngine } from "./memory-engine.ts";
import { pick } from "./random-event-calls.ts";

export const HOUR_MS = 3_600_000;
/** Longer than the pause between two refreshes. */
export const REFRESH_MS = 10;
const NAMESPACES = ["global", "tenant"];
const IDS = ["n0", "n1", "n2", "n3"];

export const job = defineJob<number, number>("j");
export const join = defineJob<number, number>("k");
const workflow = defineWorkflow("w", async (flow) => {
  await flow.job("job", job, 1);
  await flow.sleep("sleep", 30);
  return flow.waitFor("go");
});

export async function startPair(t: TestContext) {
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
  const follow = (warn: (message: string) => void = assert.fail): Engine => {
    const deps = { settings: resolveEngineSettings({}), metrics: noMetrics, warn };
    return Engine.follow({ ...deps, rows, base, clock, random: new SeededRandom(1) });
  };
  const follower = follow();
  t.after(() => until(Promise.all([follower.close(), leader.close()])));
  return { clock, leader, log, follower, rows, follow, catchUp, until };
}

/** Topics, groups and partitions are listed in the order in which they were created or loaded. */
function inOrder<T extends { topic: string; group?: string }>(list: readonly T[]): T[] {
  return list.toSorted((a, b) => `${a.topic} ${a.group}`.localeCompare(`${b.topic} ${b.group}`));
}

async function eventsOf(engine: Engine, namespace: string): Promise<unknown> {
  const { events, workflows } = createLibraryDatabase(engine).namespace(namespace);
  const monitor = engine.monitors.of(namespace);
  const topics = inOrder(await events.listTopics());
  const details = topics.map(async ({ topic }) => ({
    groups: inOrder(await events.listGroups(topic)),
    schedules: await events.listSchedules(topic),
    pending: await events.listPending({ topic }),
    dead: await events.listDeadLetters({ topic }),
    states: await Promise.all(IDS.map((id) => monitor.eventDetails(topic, id))),
  }));
  const now = engine.clock.now();
  return {
    topics,
    details: await Promise.all(details),
    partitions: inOrder(await events.listPartitions()),
    groups: await events.getGroup("g").catch(String),
    batches: await events.listBatches(),
    runs: await workflows.list(workflow),
    status: await monitor.topics(topics.map(({ topic }) => topic)),
    timeline: await monitor.timeline({
      limit: 9,
      from: now - 500,
      to: now + 500,
      bins: 4,
      scale: "linear",
    }),
    found: await monitor.search({ order: "oldest" }),
    errors: await monitor.deadErrors({}),
    schedules: await monitor.schedules({}),
  };
}

export async function stateOf(engine: Engine) {
  const { snapshotAgeMsMax: _, ...stats } = await engine.stats();
  const points = await engine.series("db").query("SELECT * FROM /./ GROUP BY *");
  const events = await Promise.all(NAMESPACES.map((name) => eventsOf(engine, name)));
  return { events, stats, points };
}

export function randomChange(
  leader: Engine,
  random: SeededRandom,
  clock: SimulatedClock,
): Promise<unknown> {
  const now = clock.now();
  const namespace = random.below(4) === 0 ? "tenant" : "global";
  const { events, jobs, workflows } = createLibraryDatabase(leader).namespace(namespace);
  const topic = pick(random, ["a", "b", "c", job.topic]);
  const group = pick(random, ["g", "h"]);
  const name = pick(random, IDS);
  const publish = (more: object) => {
    const event = () => {
      const [id, meta] = [`e${random.below(1e9)}`, { k: `k${random.below(3)}` }];
      return { topic, id, at: now, payload: "x", meta, ...more };
    };
    return events.publishBatch(Array.from({ length: 1 + random.below(5) }, event));
  };
  const onFailure = (): void => {};
  const briefly = async (worker: {
    done: Promise<void>;
    close(): Promise<void>;
  }): Promise<void> => {
    // A concurrent change may delete its group.
    worker.done.catch(() => {});
    for (let turns = random.below(12); turns > 0; turns--) await nextSlice(clock);
    await worker.close();
  };
  const respond = () =>
    briefly(
      events.work({ topic, group, onFailure }, async (event) => {
        const options = pick(random, [undefined, { delayMs: HOUR_MS }, { final: true }]);
        if (options !== undefined) await event.nack("failed", options);
      }),
    );
  return pick<() => Promise<unknown>>(random, [
    () => publish({}),
    () => publish({ at: now + random.below(200) }),
    () => publish({ priority: 1 + random.below(3) }),
    () => events.publish({ topic, id: name, at: now + 20, payload: "x" }, { replace: true }),
    () => events.runRetention({ maxAgeMs: 0 }),
    // oxlint-disable-next-line unicorn/no-thenable -- it is not a function
    () => jobs.batch(`${name}-${now}`, [job.call(1), job.call(2)], { then: join.call(0) }),
    () => briefly(jobs.work(pick(random, [job, join]), { onFailure }, (value) => value)),
    () => workflows.start(workflow, name, undefined),
    () => workflows.signal(workflow, name, "go", 1),
    () => briefly(workflows.work(workflow, { onFailure })),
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
