import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedSchedules } from "../../../../test/support/simulated-schedules.ts";
import { CronosError } from "../../../base/errors.ts";
import { RUNS_PER_TURN } from "./schedule-runner.ts";

const minute = 60_000;
const input = { topic: "t", name: "n", cron: "* * * * *", payload: "hello" };

test("ScheduleRunner publishes each instant when it comes, once", async () => {
  const simulated = new SimulatedSchedules();
  const { start } = simulated;
  await simulated.put(input);
  await simulated.advance(minute - 1);
  assert.deepEqual(simulated.published(), []);
  await simulated.advance(1);
  assert.deepEqual(simulated.published(), [`n@${start + minute}`]);
  for (let each = 0; each < 3; each++) await simulated.advance(minute);
  assert.equal(simulated.published().length, 4);
  assert.equal(simulated.runs, 4);
  assert.equal(simulated.repeated, 0);
  assert.equal(simulated.read("n")?.runs, 4);
});

test("ScheduleRunner.loadTopic() handles missed instants according to each schedule's policy", async () => {
  const simulated = new SimulatedSchedules();
  for (const missed of ["skip", "fire-once", "fire-all"] as const) {
    await simulated.put({ ...input, name: missed, missed });
  }
  simulated.kill();
  simulated.now += 10 * minute + 5000;
  simulated.restart();
  await simulated.settle();
  const count = (name: string): number => {
    return simulated.published().filter((id) => id.startsWith(`${name}@`)).length;
  };
  assert.deepEqual(["skip", "fire-once", "fire-all"].map(count), [0, 1, 10]);
  await simulated.advance(minute - 5000);
  assert.deepEqual(["skip", "fire-once", "fire-all"].map(count), [1, 2, 11]);
});

test("ScheduleRunner catches up in steps, each durable before the next", async () => {
  const simulated = new SimulatedSchedules();
  await simulated.put({ ...input, cron: "* * * * * *", missed: "fire-all" });
  simulated.kill();
  simulated.now += 250_000;
  simulated.restart();
  simulated.fireTimers();
  simulated.fireTimers();
  assert.equal(simulated.published("tip").length, 100);
  await simulated.settle();
  assert.equal(simulated.published().length, 250);
  assert.equal(simulated.repeated, 0);
});

test("ScheduleRunner keeps a fixed period across restarts and redeclarations", async () => {
  const simulated = new SimulatedSchedules();
  const startAt = simulated.start - 10_000;
  const paced = { ...input, cron: "@every 1m7s", startAt, jitterMs: 500 };
  for (let each = 0; each < 40; each++) {
    await simulated.put({ ...paced, payload: `${each}` });
    await simulated.advance(9973);
    if (each % 3 === 0) simulated.kill();
    if (each % 3 === 0) simulated.restart();
  }
  const expected = [1, 2, 3, 4, 5, 6].map((each) => `n@${startAt + each * 67_000}`);
  assert.deepEqual(simulated.published(), expected);
});

test("ScheduleRunner republishes only the runs that were lost in a crash", async () => {
  const simulated = new SimulatedSchedules();
  await simulated.put(input);
  await simulated.advance(minute);
  simulated.now += minute;
  simulated.fireTimers();
  assert.equal(simulated.published("tip").length, 2);
  simulated.kill();
  assert.equal(simulated.published().length, 1);
  simulated.restart();
  await simulated.settle();
  assert.equal(simulated.published().length, 2);
  assert.equal(simulated.repeated, 0);
});

test("ScheduleRunner retries a second after a rejected write", async () => {
  const simulated = new SimulatedSchedules();
  await simulated.put(input);
  simulated.failure = new CronosError("DISK_FULL", "Disk is full");
  await simulated.advance(minute);
  assert.deepEqual(simulated.errors, []);
  simulated.failure = undefined;
  await simulated.advance(999);
  assert.deepEqual(simulated.published(), []);
  await simulated.advance(1);
  assert.deepEqual(simulated.published(), [`n@${simulated.start + minute}`]);
});

test("ScheduleRunner reports a fault and tries again a minute later", async () => {
  const simulated = new SimulatedSchedules();
  await simulated.put(input);
  simulated.failure = new Error("a bug");
  await simulated.advance(minute);
  assert.deepEqual(simulated.errors.map(String), ["Error: a bug"]);
  simulated.failure = undefined;
  await simulated.advance(minute - 1);
  assert.deepEqual(simulated.published(), []);
  await simulated.advance(1);
  assert.deepEqual(simulated.published(), [`n@${simulated.start + 2 * minute}`]);
});

test("ScheduleRunner applies a change that arrives during a run", async () => {
  const simulated = new SimulatedSchedules();
  await simulated.put({ ...input, cron: "0 * * * *" });
  simulated.now += 60 * minute;
  simulated.fireTimers();
  const put = simulated.put(input);
  await simulated.settle();
  await put;
  await simulated.advance(minute);
  const ids = [60, 61].map((each) => `n@${simulated.start + each * minute}`);
  assert.deepEqual(simulated.published(), ids);
});

test("ScheduleRunner does not run paused or deleted schedules", async () => {
  const simulated = new SimulatedSchedules();
  await simulated.put(input);
  await simulated.put({ ...input, name: "gone" });
  await simulated.pause("n", true);
  assert.equal(await simulated.delete("gone"), true);
  assert.equal(await simulated.delete("gone"), false);
  await simulated.advance(10 * minute);
  assert.deepEqual(simulated.published(), []);
  await simulated.pause("n", false);
  await simulated.advance(minute);
  assert.deepEqual(simulated.published(), [`n@${simulated.start + 11 * minute}`]);
  assert.equal(simulated.runner.size, 1);
  const { runner, topicId } = simulated;
  runner.forgetTopic(topicId + 1);
  assert.deepEqual([runner.countIn([topicId]), runner.countIn([topicId + 1])], [1, 0]);
  runner.forgetTopic(topicId);
  assert.deepEqual([runner.size, runner.countIn([topicId])], [0, 0]);
});

test("ScheduleRunner neither fires early nor loses a run when the clock is set back", async () => {
  const simulated = new SimulatedSchedules();
  await simulated.put(input);
  await simulated.advance(2 * minute);
  assert.equal(simulated.published().length, 1);
  await simulated.advance(-60 * minute);
  await simulated.advance(60 * minute);
  assert.equal(simulated.published().length, 1);
  await simulated.advance(minute);
  assert.equal(simulated.published().length, 2);
});

test("ScheduleRunner runs many schedules that are due together in turns, without waiting for the disk", async () => {
  const simulated = new SimulatedSchedules();
  const count = 2.5 * RUNS_PER_TURN.count;
  for (let each = 0; each < count; each++) {
    await simulated.put({ ...input, name: `n${each}`, missed: "skip" });
  }
  simulated.now += minute;
  simulated.fireTimers();
  for (const turns of [1, 2, 2.5]) {
    assert.equal(simulated.published("tip").length, turns * RUNS_PER_TURN.count);
    await new Promise(setImmediate);
  }
  assert.equal(simulated.published().length, 0);
  simulated.now += 5000;
  await simulated.settle();
  assert.equal(simulated.published().length, count);
});

test("a change of a schedule does not overtake a run that waits for its turn", async () => {
  const simulated = new SimulatedSchedules();
  const count = RUNS_PER_TURN.count + 2;
  for (let each = 0; each < count; each++) await simulated.put({ ...input, name: `n${each}` });
  simulated.now += minute;
  simulated.fireTimers();
  const begun = new Set(simulated.published("tip").map((id) => id.split("@")[0]));
  const names = Array.from({ length: count }, (_, each) => `n${each}`);
  const [paused = "", replaced = ""] = names.filter((name) => !begun.has(name));
  await Promise.all([
    simulated.pause(paused, true),
    simulated.put({ ...input, name: replaced, cron: "0 0 1 1 *" }),
  ]);
  await simulated.settle();
  assert.deepEqual([simulated.published().length, simulated.runs], [count, count]);
  assert.equal(simulated.repeated, 0);
  await simulated.advance(minute);
  assert.equal(simulated.published().length, 2 * count - 2);
});

test("ScheduleRunner lets only a few runs wait for storage, since they continue at once", async () => {
  const simulated = new SimulatedSchedules();
  for (let each = 0; each < 100; each++) await simulated.put({ ...input, name: `n${each}` });
  let resume = () => {};
  simulated.backpressure = new Promise((resolve) => (resume = resolve));
  await simulated.advance(minute);
  simulated.backpressure = undefined;
  resume();
  await new Promise(process.nextTick);
  assert.equal(simulated.published("tip").length, 32);
  await simulated.settle();
  assert.equal(simulated.published().length, 100);
});

test("ScheduleRunner.close() stops all further runs", async () => {
  const simulated = new SimulatedSchedules();
  await simulated.put(input);
  simulated.runner.close();
  await simulated.advance(10 * minute);
  assert.deepEqual(simulated.published(), []);
});
