import assert from "node:assert/strict";
import { test } from "node:test";
import { AssertionError } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { movedError, notRunError, unknownOutcomeError } from "../../base/outcome.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { RetryingTaskRunner } from "./retrying-task-runner.ts";

function failingTask(errors: Error[]) {
  const clock = new SimulatedClock();
  const logged: unknown[] = [];
  const log = (entry: unknown): void => void logged.push(entry);
  let linkUp = (_shard: number): void => {};
  const links = { isClosed: false, onUp: (run: typeof linkUp) => void (linkUp = run) };
  const tasks = new RetryingTaskRunner({ clock, links, warn: log, onFault: log });
  const done = tasks.retryUntilDone("Copying", async () => {
    if (errors.length > 0) throw errors.shift();
  });
  return { clock, tasks, logged, done, linkUp };
}

test("retryUntilDone() silently retries calls that were not run or not answered", async () => {
  const errors = [notRunError("Down"), movedError("Moved"), unknownOutcomeError("Lost")];
  const { clock, logged, done } = failingTask(errors);
  await clock.advance(1_000);
  await done;
  assert.deepEqual([errors, logged], [[], []]);
});

test("retryUntilDone() logs a full disk once, and shows it until the work succeeds", async () => {
  const full = new CronosError("DISK_FULL", "Disk is full");
  const { clock, tasks, logged, done } = failingTask([full, full, full]);
  await clock.advance(300);
  const problems = ["Copying has failed and is retried: Disk is full"];
  assert.deepEqual(tasks.problems, problems);
  await clock.advance(1_000);
  await done;
  assert.deepEqual([tasks.problems, logged], [[], problems]);
});

test("retryUntilDone() suspends work after a failed assertion until a link comes up", async () => {
  const bug = new AssertionError("Lock must be held");
  const { clock, tasks, logged, done, linkUp } = failingTask([bug]);
  await clock.advance(60_000);
  const problem = "Copying is suspended until a process restarts: Lock must be held";
  assert.deepEqual([tasks.problems, logged], [[problem], [problem, bug]]);
  linkUp(1);
  await done;
  assert.deepEqual(tasks.problems, []);
});
