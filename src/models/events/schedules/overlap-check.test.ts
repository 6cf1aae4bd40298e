import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { SimulatedNode } from "../../../../test/support/simulated-node.ts";

const topic = "t";
const minute = 60_000;
const remedy = "Start a worker for the group, or delete the group if it is no longer used";
const skips = "Schedule s of topic t skips runs:";
const skipsForOld = `${skips} its previous run waits for group old, which has no worker. ${remedy}`;

/** Creates a schedule that runs every minute, and groups without workers. */
async function scheduled(t: TestContext, groups: readonly string[]) {
  const node = new SimulatedNode(1);
  let db = await node.open();
  t.after(() => db.close());
  await db.events.configureTopic(topic, { partitions: 1 });
  for (const group of groups) await db.events.createGroup(group, topic);
  await db.events.schedule({ topic, name: "s", cron: "@every 1m", payload: "x", overlap: "skip" });
  return {
    node,
    events: () => db.events,
    work: (group: string) => db.events.work({ topic, group }, () => {}),
    async restart(): Promise<void> {
      await db.close();
      db = await node.open();
    },
    /** Advances the clock by this many minutes, and returns the number of runs. */
    async runsAfter(minutes: number): Promise<number | undefined> {
      await node.clock.advance(minutes * minute);
      return (await db.events.listSchedules(topic))[0]?.runs;
    },
  };
}

test("a schedule continues without an abandoned group, and warns once an hour", async (t) => {
  const { node, work, runsAfter } = await scheduled(t, ["old", "new"]);
  work("new");
  assert.equal(await runsAfter(9.5), 1);
  assert.deepEqual(node.warnings, [skipsForOld]);
  assert.equal(await runsAfter(10), 11);
  const why = "which has had no worker for 10 minutes or more";
  const continues = `Schedule s of topic t no longer waits for group old, ${why}. ${remedy}`;
  assert.deepEqual(node.warnings, [skipsForOld, continues]);
  await runsAfter(60);
  assert.deepEqual(node.warnings, [skipsForOld, continues, continues]);
});

test("a group is not abandoned soon after its worker left, or after a restart", async (t) => {
  const { work, runsAfter, restart } = await scheduled(t, ["old", "new"]);
  work("new");
  const leaving = work("old");
  assert.equal(await runsAfter(20.5), 20);
  await leaving.close();
  assert.equal(await runsAfter(9), 21);
  await restart();
  work("new");
  assert.equal(await runsAfter(10), 21);
  assert.equal(await runsAfter(1), 22);
});

test("a schedule waits for a slow group, without a warning", async (t) => {
  const { node, events, work, runsAfter } = await scheduled(t, ["slow", "new"]);
  work("new");
  events().work({ topic, group: "slow" }, () => {
    return new Promise<void>((resolve) => node.clock.after(20 * minute, resolve));
  });
  assert.equal(await runsAfter(20.5), 1);
  assert.deepEqual(node.warnings, []);
  await events().deleteSchedule(topic, "s");
  await runsAfter(1);
});

test("a schedule waits for a client that took its run and is not connected", async (t) => {
  const { node, events, work, runsAfter } = await scheduled(t, ["polling", "new"]);
  await events().configureTopic(topic, { ackTimeoutMs: 60 * minute });
  work("new");
  const wait = events().takeEncoded({ topic, group: "polling", count: 1, waitMs: 2 * minute });
  assert.equal(await runsAfter(20), 1);
  assert.equal((await wait.taken).length, 1);
  assert.deepEqual(node.warnings, []);
});

test("a schedule waits for a paused group, and names it", async (t) => {
  const { node, events, work, runsAfter } = await scheduled(t, ["old", "new"]);
  await events().pauseGroup("old", topic, true);
  work("new");
  assert.equal(await runsAfter(20), 1);
  const why = "its previous run waits for group old, which is paused. Resume the group";
  assert.deepEqual(node.warnings, [`${skips} ${why}`]);
});

for (const [groups, warning] of [
  [["old"], skipsForOld],
  [[], `${skips} no group has taken its previous run. Start a worker`],
] as const) {
  test(`runs do not pile up if ${groups.length} groups exist and none works`, async (t) => {
    const { node, runsAfter } = await scheduled(t, groups);
    assert.equal(await runsAfter(20), 1);
    assert.deepEqual(node.warnings, [warning]);
  });
}
