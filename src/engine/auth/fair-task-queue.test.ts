import assert from "node:assert/strict";
import { test } from "node:test";
import { FairTaskQueue } from "./fair-task-queue.ts";

test("FairTaskQueue alternates between owners", async () => {
  const turns = new FairTaskQueue(1);
  const done: string[] = [];
  let running = 0;
  const add = (name: string): Promise<void> => {
    return turns.run(name.slice(0, 1), async () => {
      assert.equal(++running, 1);
      await new Promise(setImmediate);
      done.push(name);
      running--;
    });
  };
  await Promise.all(["a1", "a2", "a3", "b1", "a4", "b2"].map(add));
  assert.deepEqual(done, ["a1", "a2", "b1", "a3", "b2", "a4"]);
  await add("c1");
  assert.equal(done.at(-1), "c1");
});

test("FairTaskQueue runs tasks up to its concurrency limit", async () => {
  const turns = new FairTaskQueue(2);
  let running = 0;
  let most = 0;
  const task = async (): Promise<void> => {
    most = Math.max(most, ++running);
    await new Promise(setImmediate);
    running--;
  };
  for (let round = 0; round < 2; round++) {
    await Promise.all(["a", "a", "a", "b", "c"].map((owner) => turns.run(owner, task)));
  }
  assert.deepEqual([running, most], [0, 2]);
});

test("FairTaskQueue propagates failures and rejects a task when the owner's queue is full", async () => {
  const turns = new FairTaskQueue(1);
  await assert.rejects(
    turns.run("a", () => Promise.reject(new Error("broken"))),
    /broken/,
  );
  let go = (): void => {};
  const gate = new Promise<void>((resolve) => (go = resolve));
  const tasks = Array.from({ length: 1001 }, () => turns.run("a", () => gate));
  await assert.rejects(
    turns.run("a", () => gate),
    { code: "OVERLOADED" },
  );
  const other = turns.run("b", () => gate);
  go();
  await Promise.all([...tasks, other]);
});
