import assert from "node:assert/strict";
import { test } from "node:test";
import { openLibrary, ignoreFailures } from "../../../test/support/library-database.ts";
import { defineWorkflow } from "./define-workflow.ts";
import type { Flow } from "./flow-api.ts";
import { stepIdempotencyKey } from "./flow.ts";

const nothing = (): void => {};

const mistakes: readonly (readonly [(flow: Flow) => Promise<unknown>, RegExp])[] = [
  [(flow) => flow.step("a", nothing).then(() => flow.sleep("a", 1)), /"a" is used twice/],
  [(flow) => flow.sleep("a", "1 day" as never), /flow.sleep\(\) ms/],
  [(flow) => flow.step("a", nothing, { attempts: 0 }), /retry.attempts 0/],
  [(flow) => flow.waitFor("a", { timeout: 5 } as never), /options.timeout 5/],
  [
    (flow) => Promise.all(Array.from({ length: 1001 }, (_, n) => flow.step(`${n}`, nothing))),
    /at most 1000 steps/,
  ],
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
