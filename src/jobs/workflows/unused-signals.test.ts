import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { openLibrary } from "../../../test/support/library-database.ts";
import { defineWorkflow } from "./define-workflow.ts";
import type { Flow } from "./flow-api.ts";

/** Runs a loop that collects what `next` returns, after all signals have been sent. */
async function collect(t: TestContext, next: (flow: Flow) => Promise<unknown>, rounds: number) {
  const { workflows, clock } = await openLibrary(t);
  const warn = t.mock.method(process, "emitWarning", () => {});
  const loop = defineWorkflow<unknown[], unknown[]>("loop", async (flow, seen) => {
    return seen.length === rounds ? seen : flow.restart([...seen, await next(flow)]);
  });
  await workflows.start(loop, "1", []);
  for (const data of ["a1", "b1", "b2", "a2"])
    await workflows.signal(loop, "1", data.charAt(0), data);
  workflows.work(loop);
  await clock.advance(1000);
  const warnings = warn.mock.calls.map((call) => String(call.arguments[0]));
  return { result: (await workflows.get(loop, "1"))?.result, warnings };
}

const race = (flow: Flow) => Promise.race([flow.waitFor("a"), flow.waitFor("b")]);

test("restart() keeps the signal of a wait that has lost a race", async (t) => {
  const expected = { result: ["a1", "b1", "b2", "a2"], warnings: [] };
  assert.deepEqual(await collect(t, race, 4), expected);
});

test("restart() warns if a wait that lost a race has passed its signal on", async (t) => {
  const next = async (flow: Flow) => {
    const winner = await race(flow);
    return flow.step("handle", () => winner);
  };
  const { warnings } = await collect(t, next, 2);
  assert.equal(warnings.length, 1);
  assert.match(String(warnings[0]), /signal that step "b" has taken: use flow.select/);
});

test("restart() neither repeats nor warns of signals that were awaited together", async (t) => {
  const all = (flow: Flow) => Promise.all([flow.waitFor("a"), flow.waitFor("b")]);
  const { result, warnings } = await collect(t, all, 2);
  assert.deepEqual([String(result), warnings], ["a1,b1,a2,b2", []]);
});
