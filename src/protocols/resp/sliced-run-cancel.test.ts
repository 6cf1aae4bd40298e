/** A drafted cancel of runs publishes the events for their undo in a sliced commit. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { interruptions, startLargeKeyWorld } from "../../../test/support/large-keys.ts";
import { sliceCommits, stepEachItem } from "../../../test/support/sliced-commits.ts";
import { must } from "../../base/assert.ts";
import { PREPARED_RUNS_MIN } from "../../models/events/changes/prepared-change.ts";
import { sleep } from "../../ports/sleep.ts";

const COUNT = PREPARED_RUNS_MIN;
const topic = "workflow.w";
const cancel = `EVENT.CANCEL ${topic} PREFIX r`;
const ids = Array.from({ length: COUNT }, (_, n) => `r${n}`);
const undoable = { name: "s", kind: "step", state: "done", hasUndo: true } as const;
const wait = { name: "wait", kind: "signal", state: "waiting", signals: ["go"] } as const;
const suspension = { steps: [undoable, wait], waits: ["wait"], wait: {} };

/** The runs wait with a step to undo and a progress report, except for one that a worker has yet to save. */
async function start(t: TestContext, shard = 0) {
  const world = await startLargeKeyWorld(t, shard + 1);
  const { all } = world;
  const { events, shardParts } = all.engine(shard);
  if (shard > 0) await all.until(all.shards(0).spreadOver(shard + 1));
  await all.until(
    Promise.all(ids.map((id) => all.engine(0).events.startRun({ topic, id, input: "1" }))),
  );
  if (shard > 0) all.shards(0).moveTopic({ namespace: "global", topic, shard });
  await all.time.advance(5_000);
  const take = () =>
    all.engine(shard).events.takeEncoded({ topic, group: "workers", count: COUNT, waitMs: 0 })
      .taken;
  const work = async ({ deliveryId }: { deliveryId: string }) => {
    const claimed = await events.claimRun({ topic, deliveryId });
    assert.ok(claimed.status === "claimed");
    const run = { topic, deliveryId, revision: claimed.revision };
    await events.reportProgress(deliveryId, "half");
    return () => events.saveRun({ ...run, ...suspension });
  };
  const [last, ...saves] = await all.until(take().then((taken) => Promise.all(taken.map(work))));
  await all.until(Promise.all(saves.map((save) => save())));
  const commits = sliceCommits(t, 10);
  stepEachItem(t);
  /** The number of runs whose undo can begin, with their report. */
  const undoing = () => {
    const parts = all.engine(shard).shardParts;
    const { results, catalog } = parts.topics.model;
    const found = ids.map((id) => results.find(parts.shard.tip, catalog.get(topic), id)?.value);
    return found.filter((it) => it?.state === "ready" && it.progress === "half").length;
  };
  // This slice ends among the publishes, after the draft was added to the operation.
  const during = async <T>(reply: Promise<T>, act: () => unknown): Promise<T> =>
    (await all.until(Promise.all([reply, commits.afterSlice(5, act)])))[0];
  const pass = () => sleep(shardParts.clock, 300);
  return { ...world, commits, undoing, during, pass, take, saveLast: must(last) };
}

test("a paused cancel of runs is invisible, and precedes the calls of workers", async (t) => {
  const { all, client, commits, undoing, during, pass, take, saveLast } = await start(t);
  const undrafted = t.mock.method(all.engine(0).shardParts.topics.model.results, "changed");
  let saving: Promise<unknown> | undefined;
  const reply = await during(client.call(cancel), async () => {
    saving = saveLast().catch(String);
    await pass();
    assert.equal(undoing(), 0);
  });
  await all.until(must(saving));
  assert.deepEqual([reply, undoing()], [String(COUNT), COUNT - 1]);
  assert.deepEqual([commits.attempts, commits.adopted, undrafted.mock.callCount()], [1, 1, 0]);
  assert.equal((await all.until(take())).length, COUNT - 1);
});

const crossings: typeof interruptions = {
  ...interruptions,
  "a signal": ({ all }) =>
    all.engine(0).events.signalRun({ topic, id: "r7", name: "other", data: "1" }),
};

for (const [name, interrupt] of Object.entries(crossings)) {
  if (name === "a move of its slots") continue;
  test(`a paused cancel of runs that meets ${name} is all or nothing, also after a restart`, async (t) => {
    const world = await start(t);
    const { all, client, undoing, during, pass, saveLast } = world;
    await all.until(saveLast());
    let interrupting: unknown;
    const reply = await during(
      client.call(cancel).catch(() => "lost"),
      () => {
        interrupting = interrupt(world);
        return pass();
      },
    );
    must(all.storages[0]).disk.setCapacity(Number.MAX_SAFE_INTEGER);
    await all.until(Promise.resolve(interrupting));
    await all.time.advance(5_000);
    const expected = reply === String(COUNT) ? COUNT : 0;
    assert.equal(undoing(), expected, `${reply}`);
    all.kill(0);
    await all.restart(0);
    assert.equal(undoing(), expected);
  });
}

for (const crash of [undefined, "dry run", "finish"]) {
  test(`a shard that prepares slices a drafted cancel of runs${crash ? `, and crashes in the ${crash}` : ""}`, async (t) => {
    const { all, client, commits, undoing, saveLast } = await start(t, 1);
    await all.until(saveLast());
    const key = all.keyOn(0);
    // Each phase has about 20 slices.
    const crashed =
      crash && commits.afterSlice(crash === "finish" ? 30 : 5, () => void all.kill(1));
    await all.until(
      Promise.all([client.pipeline("BEGIN", `SET ${key} v`, cancel, "COMMIT"), crashed]),
    );
    if (crash === undefined) assert.equal(commits.adopted, 2);
    else await all.restart(1);
    await all.time.advance(5_000);
    const outcome = [undoing(), await all.until(client.call(`EXISTS ${key}`))];
    assert.deepEqual(outcome, crash === "dry run" ? [0, "0"] : [COUNT, "1"]);
  });
}
