import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { collectItems } from "../../../test/support/library-database.ts";
import { must } from "../../base/assert.ts";
import { encodeKeyU32 } from "../../base/key.ts";
import { open } from "../open/open.ts";
import { batchRowKeys } from "../../models/events/results/batch-rows.ts";
import { prefixUpperBound, workflowRowPrefix } from "../../models/events/topics/rows.ts";
import type { StepChange } from "../../models/events/run-data/run-requests.ts";
import { RunEventAdapter } from "../../models/events/runs/run-event-adapter.ts";

const run = { topic: "workflow.w", id: "a" };
const step = (name: string): StepChange => ({ name, kind: "step", state: "done", result: "1" });
const steps = Array.from({ length: 1600 }, (_, n) => step(`s${n}`));

/** All databases start at the same simulated time, so that their rows can be compared. */
const startTime = Date.now() + 3_600_000;

async function claimedRun(t: TestContext) {
  const engine = await open(":memory:");
  t.after(() => engine.close({ timeoutMs: 0 }));
  await engine.clock.advance(startTime - engine.clock.now());
  const { events } = engine;
  await events.startRun({ ...run, input: "1" });
  const { deliveryId } = await new Promise<{ deliveryId: string }>((resolve) => {
    events.work({ topic: run.topic }, (delivery) => new Promise(() => resolve(delivery)));
  });
  const claimed = await events.claimRun({ topic: run.topic, deliveryId });
  assert.ok(claimed.status === "claimed");
  return { engine, events, save: { ...run, deliveryId, revision: claimed.revision } };
}

test("a large save stores drafted and other steps in order, and keeps a concurrent signal", async (t) => {
  const { events, save } = await claimedRun(t);
  const start = { topic: "workflow.child", id: "c", input: "1" };
  const child = { name: "child", kind: "child", state: "waiting", start } as const;
  const saved = events.saveRun({ ...save, steps: [...steps, child, step("last")] });
  await events.signalRun({ ...run, name: "go", data: "1" });
  assert.equal((await saved).revision, save.revision + 1);
  const details = await events.getRun(run);
  assert.deepEqual([details?.stepCount, details?.signalCount], [1602, 1]);
  const last = await events.listRunSteps({ ...run, from: 1599 });
  assert.deepEqual(
    last.map(({ name, sequence }) => `${name} ${sequence}`),
    ["s1599 1600", "child undefined", "last 1601"],
  );
});

test("a large save stores nothing if a step is refused, or another save comes first", async (t) => {
  const { events, save } = await claimedRun(t);
  await assert.rejects(events.saveRun({ ...save, steps: [...steps, step("s0")] }), /already ended/);
  await assert.rejects(events.saveRun({ ...save, steps, waits: ["s0"] }), /waits/);
  const large = assert.rejects(events.saveRun({ ...save, steps }));
  await events.saveRun({ ...save, steps: [step("other")] });
  await large;
  assert.equal((await events.getRun(run))?.stepCount, 1);
  assert.deepEqual(await events.listRunSteps({ ...run, names: ["s0"] }), []);
});

const limitOf = (n: number) => ({ key: `k${n % 7}`, runsPerKey: 2 });
const children = Array.from({ length: 330 }, (_, n): StepChange => {
  const [kind, topic] = must(
    (
      [
        ["job", "jobs"],
        ["child", "workflow.child"],
        ["child", run.topic],
      ] as const
    )[n % 3],
  );
  const settings = kind === "child" ? { timeoutMs: 60_000, ...(n > 100 && limitOf(n)) } : {};
  const start = { topic, id: `c${n}`, input: "1", in: n % 2, meta: { tag: "x" }, ...settings };
  return { name: `s${n}`, kind, state: "waiting", start };
});

type Events = Awaited<ReturnType<typeof claimedRun>>["events"];
const otherRun = (topic: string, id: string) => ({ topic, id, input: "2" });
const meanwhile: Record<string, [keepsStarts: boolean, (events: Events) => Promise<unknown>]> = {
  "another run starts": [true, (events) => events.startRun(otherRun(run.topic, "other"))],
  "the first new topic is created": [true, (events) => events.createGroup("g", "jobs")],
  "another topic is created": [false, (events) => events.createGroup("g", "other")],
  "a child's id is taken": [false, (events) => events.startRun(otherRun(run.topic, "c5"))],
  "a slot of a key is taken": [
    false,
    (events) => events.startRun({ ...otherRun(run.topic, "other"), ...limitOf(0) }),
  ],
  "a job's id is taken": [
    false,
    (events) => events.publish({ topic: "jobs", id: "c3", payload: "2" }),
  ],
};

for (const [name, [keepsStarts, interfere]] of Object.entries(meanwhile)) {
  test(`a drafted save starts the same children if ${name} meanwhile`, async (t) => {
    const outcomes = [];
    for (const drafts of ["none", "outdated", "afterwards", "repeated"]) {
      const { engine, events, save } = await claimedRun(t);
      const { shard, topics } = engine.shardParts;
      const { runs } = topics.model;
      const thenInterfere =
        <Args extends unknown[], T>(draft: (...args: Args) => Promise<T>) =>
        async (...args: Args) => {
          const drafted = drafts === "none" ? undefined : await draft(...args);
          await interfere(events);
          return drafted;
        };
      const build = thenInterfere(shard.drafts.build.bind(shard.drafts));
      if (drafts === "repeated") t.mock.method(shard.drafts, "build", build, { times: 1 });
      else if (drafts === "afterwards") await interfere(events);
      else t.mock.method(runs, "draftSteps", thenInterfere(runs.draftSteps.bind(runs)));
      const publishAll = t.mock.method(RunEventAdapter.prototype, "publishAll");
      await events.saveRun({ ...save, steps: children });
      const usesDraft = drafts === "outdated" ? keepsStarts : drafts !== "none";
      assert.equal(publishAll.mock.callCount(), usesDraft ? 3 : 0);
      publishAll.mock.restore();
      const stored = [];
      for (const topic of ["jobs", "workflow.child", run.topic]) {
        const { id, jobs } = topics.model.catalog.get(topic);
        const rows = [workflowRowPrefix + encodeKeyU32(id), batchRowKeys.links(id)].flatMap(
          (prefix) =>
            Array.from(shard.tip.range(prefix, prefixUpperBound(prefix)), ([key, value]) => {
              return `${key} ${Buffer.from(value)}`;
            }),
        );
        assert.ok(rows.length >= children.length / 3);
        const published = await collectItems(events.replay({ topic }));
        const texts = published.map((each) => JSON.stringify(each)).toSorted();
        stored.push({ jobs, rows, texts });
      }
      outcomes.push(stored);
    }
    assert.deepEqual(outcomes[0], outcomes[1]);
    // A draft that knows of a taken id starts that child after the others.
    assert.deepEqual(outcomes[2], outcomes[3]);
  });
}

test("a drafted save that is refused starts no child and creates no topic", async (t) => {
  const { engine, events, save } = await claimedRun(t);
  await assert.rejects(events.saveRun({ ...save, steps: children, waits: ["s0"] }), /waits/);
  assert.equal(engine.shardParts.topics.model.catalog.find("jobs"), undefined);
  assert.equal(await events.getRun({ ...run, id: "c2" }), undefined);
});

test("a drafted save leaves out only the child whose id is in use", async (t) => {
  const { events, save } = await claimedRun(t);
  await events.startRun(otherRun(run.topic, "c2"));
  const publish = t.mock.method(RunEventAdapter.prototype, "publish");
  await events.saveRun({ ...save, steps: children });
  assert.equal(publish.mock.callCount(), 0);
  assert.equal((await events.getRun({ ...run, id: "c2" }))?.parent, undefined);
  assert.equal((await events.getRun({ ...run, id: "c329" }))?.parent?.id, run.id);
});
