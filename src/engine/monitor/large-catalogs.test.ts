import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture, T0 } from "../../../test/support/engine-fixture.ts";
import { MonitorAccessFilter } from "./access-filter.ts";
import { GroupPartition } from "../../models/events/groups/group-partition.ts";

const COUNT = 3000;
const names = Array.from({ length: COUNT }, (_, at) => `n${at}`);
const axis = { from: T0 - 1000, to: T0 + 1000, bins: 1, scale: "linear", limit: 10 } as const;

/** Returns the result of `read`, and the most calls of the mock in one turn of the event loop. */
async function mostCallsPerTurn<T>(
  mock: { callCount(): number; resetCalls(): void },
  read: () => Promise<T>,
): Promise<[T, number]> {
  mock.resetCalls();
  let [most, isDone] = [0, false];
  const result = read().finally(() => (isDone = true));
  const turn = () => {
    most = Math.max(most, mock.callCount());
    mock.resetCalls();
    if (!isDone) setImmediate(turn);
  };
  setImmediate(turn);
  return [await result, Math.max(most, mock.callCount())];
}

async function startWithGroups(t: TestContext) {
  const db = await EngineFixture.start(t);
  await db.publish("a", T0);
  await Promise.all(names.map((name) => db.events.createGroup(name, "t")));
  return { db, monitor: db.engine.monitors.of("global") };
}

test("the status, timeline and rates of a topic with many groups are read in slices", async (t) => {
  const { db, monitor } = await startWithGroups(t);
  const { mock } = t.mock.method(GroupPartition.prototype, "unsettled");
  const [[status], inStatus] = await mostCallsPerTurn(mock, () => monitor.topics(["t"]));
  assert.deepEqual([status?.groups, status?.waiting], [COUNT, 1]);
  const [timeline, inTimeline] = await mostCallsPerTurn(mock, () => monitor.timeline(axis));
  assert.deepEqual([timeline.topics[0]?.waiting, timeline.topics[0]?.done], [[1], [0]]);
  const [points, inRates] = await mostCallsPerTurn(mock, () => db.engine.monitors.local.points(T0));
  assert.equal(points.length, COUNT + 1);
  for (const most of [inStatus, inTimeline, inRates])
    assert.ok(most > 0 && most < COUNT, `${most}`);
});

test("a sliced status omits the groups and topics that are deleted meanwhile", async (t) => {
  const { db, monitor } = await startWithGroups(t);
  const [[status]] = await Promise.all([
    monitor.topics(["t"]),
    db.events.deleteGroup(`n${COUNT - 1}`, "t"),
  ]);
  assert.equal(status?.groups, COUNT - 1);
  const [statuses] = await Promise.all([monitor.topics(["t"]), db.events.deleteTopic("t")]);
  assert.deepEqual(statuses, [undefined]);
});

test("the dead letters of many topics are listed in slices", async (t) => {
  const db = await EngineFixture.start(t);
  const monitor = db.engine.monitors.of("global");
  const topics = ["a", "b"].flatMap((prefix) => names.map((name) => prefix + name));
  for (let from = 0; from < topics.length; from += 1000) {
    const part = topics.slice(from, from + 1000);
    await db.events.publishBatch(part.map((topic) => db.event("a", T0 + 1000, { topic })));
  }
  const sees = t.mock.method(MonitorAccessFilter.prototype, "sees").mock;
  const [page, seen] = await mostCallsPerTurn(sees, () => monitor.deadLetters({}));
  assert.deepEqual([page.items, page.complete], [[], true]);
  assert.ok(seen > 0 && seen < topics.length, `${seen} topics in one turn`);
});
