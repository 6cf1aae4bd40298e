import assert from "node:assert/strict";
import { test } from "node:test";
import { dayMs, openLibrary, ignoreFailures } from "../../../test/support/library-database.ts";
import { defineWorkflow } from "./define-workflow.ts";
import type { Flow } from "./flow-api.ts";
import { stepIdempotencyKey } from "./run-names.ts";
import { PermanentError } from "../../base/permanent-error.ts";
import { defineJob } from "../define-job.ts";

const nothing = (): void => {};

const mistakes: readonly (readonly [(flow: Flow) => Promise<unknown>, RegExp])[] = [
  [(flow) => flow.step("a", nothing).then(() => flow.sleep("a", 1)), /"a" is used twice/],
  [(flow) => flow.sleep("a", "1 day" as never), /flow.sleep\(\) ms/],
  [(flow) => flow.step("a", nothing, { attempts: 0 }), /retry.attempts 0/],
  [(flow) => flow.waitFor("a", { timeout: 5 } as never), /options.timeout 5/],
  [(flow) => flow.sleep("a", Number.NaN), /flow.sleep\(\) ms/],
  [(flow) => flow.select("a", { signals: [] }), /flow.select\(\) signals/],
  [(flow) => flow.step("a", nothing, { timeoutMs: 0 }), /options.timeoutMs 0/],
];

test("a mistake in a step's arguments fails the run, even if errors are caught", async (t) => {
  const db = await openLibrary(t);
  for (const [n, [mistake, message]] of mistakes.entries()) {
    const workflow = defineWorkflow(`${n}`, (flow) => mistake(flow).catch(nothing));
    db.workflows.work(workflow, ignoreFailures);
    await assert.rejects((await db.workflows.start(workflow, "a", undefined)).result(), message);
  }
});

test("stepIdempotencyKey() is distinct for distinct steps, and short enough for an id", () => {
  const long = "é".repeat(100);
  const names = [
    ["a/b", "c"],
    ["a", "b/c"],
    [long, "1"],
    [long, "2"],
  ] as const;
  const keys = names.map(([id, step]) => stepIdempotencyKey({ workflow: "w", id }, step));
  assert.equal(new Set(keys).size, 4);
  for (const key of keys) assert.match(key, /^[!-~]{1,128}$/);
});

test("a wait keeps its end, and a computed duration may be negative or fractional", async (t) => {
  const { workflows, clock } = await openLibrary(t);
  const start = clock.now();
  const workflow = defineWorkflow("w", async (flow) => {
    await flow.sleep("until", start + 1000 - clock.now());
    await flow.sleep("fraction", 123.45);
    await flow.waitFor("late", { timeoutMs: start - clock.now() });
    return clock.now() - start;
  });
  workflows.work(workflow);
  const handle = await workflows.start(workflow, "a", undefined);
  await clock.advance(2000);
  assert.equal(await handle.result(), 1124);
});

test("an endless loop of select() and restart() receives each signal once, in order", async (t) => {
  const { workflows, clock } = await openLibrary(t);
  const keys = new Set<string>();
  const loop = defineWorkflow("loop", async (flow, seen: number[]): Promise<number[]> => {
    const next = await flow.select<number>("next", { signals: ["stop", "add"], timeoutMs: 100 });
    await flow.step("note", ({ key }) => assert.ok(!keys.has(key) && keys.add(key)));
    if (next?.signal === "stop") return seen;
    return flow.restart(next === undefined ? seen : [...seen, next.data]);
  });
  workflows.work(loop);
  const handle = await workflows.start(loop, "a", []);
  const numbers = Array.from({ length: 30 }, (_, n) => n);
  for (const n of numbers) {
    for (const sent of [n, 0])
      assert.ok(await workflows.signal(loop, "a", "add", sent, { id: `${sent}` }));
    if (n % 7 === 0) await clock.advance(250);
  }
  await workflows.signal(loop, "a", "stop");
  assert.deepEqual(await handle.result(), numbers);
  assert.equal((await workflows.get(loop, "a"))?.steps.length, 2);
});

test("a job step returns the job's result, and a retry or cancellation reaches the job", async (t) => {
  const { workflows, jobs, events, clock } = await openLibrary(t);
  const double = defineJob<number, number>("double");
  let isBroken = true;
  jobs.work(double, ignoreFailures, (n) => {
    if (isBroken) throw new PermanentError("Down");
    return 2 * n;
  });
  const workflow = defineWorkflow("w", (flow, ms: number) => flow.job("j", double, 21, { in: ms }));
  workflows.work(workflow, ignoreFailures);
  const handle = await workflows.start(workflow, "a", 0);
  await assert.rejects(handle.result(), /Step "j" failed: PermanentError: Down/);
  isBroken = false;
  await workflows.retry(workflow, "a");
  assert.equal(await handle.result(), 42);
  assert.deepEqual((await events.listDeadLetters({ topic: "double" })).items, []);

  const cancelled = await workflows.start(workflow, "b", dayMs);
  const orphaned = await workflows.start(workflow, "c", dayMs);
  await clock.advance(0);
  await cancelled.cancel();
  assert.deepEqual(
    (await events.listPending({ topic: "double" })).items.map(({ id }) => id),
    ["w/c/j"],
  );
  await events.deleteTopic("double");
  await assert.rejects(orphaned.result(), /The job was cancelled/);
});
