import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { serveHttpJobs } from "../../../../test/support/http-jobs.ts";
import { untilEqual } from "../../../../test/support/until.ts";
import { PermanentError } from "../../../base/permanent-error.ts";
import { defineWorkflow } from "../../../jobs/workflows/define-workflow.ts";

const runs = "workflows/trial/runs";

/** A run of "trial" waits for a signal, and then fails once. */
async function trialServer(t: TestContext) {
  const server = await serveHttpJobs(t);
  let attempts = 0;
  const trial = defineWorkflow("trial", async (flow, input: string) => {
    const plan = await flow.waitFor<string>("paid", { timeoutMs: 3_600_000 });
    return flow.step("charge", async () => {
      if (attempts++ === 0) throw new PermanentError("Declined");
      return `${input} ${plan}`;
    });
  });
  server.db.workflows.work(trial, { onFailure: () => {} });
  const stateOf = async () => (await server.ask(`GET ${runs}/a`))[1]["state"];
  return { ...server, trial, reaches: (state: string) => untilEqual(stateOf, state) };
}

test("a run is started, signalled and retried; only permitted users see its values", async (t) => {
  const { ask, user, reaches } = await trialServer(t);
  const start = (input: unknown) => ask(`POST ${runs}`, { id: "a", input });
  assert.equal((await start(2 ** 60))[0], 400);
  assert.deepEqual(await start("secret1"), [201, { started: true }]);
  assert.deepEqual(await start("other"), [200, { started: false }]);
  await reaches("waiting");
  const workflows = [{ workflow: "trial", running: 0, waiting: 1, failed: 0, paused: false }];
  assert.deepEqual(await ask("GET workflows"), [200, { workflows }]);
  await ask(`POST ${runs}/a/signal`, { name: "paid", data: "secret2" });
  await reaches("failed");
  assert.match(JSON.stringify(await ask(`GET ${runs}?state=failed`)), /Declined/);
  assert.deepEqual(await ask(`POST ${runs}/a/retry`), [200, { retried: true }]);
  await reaches("completed");
  assert.equal((await ask(`GET ${runs}/a`))[1]["result"], "secret1 secret2");
  assert.deepEqual(await ask(`POST ${runs}/a/cancel`), [200, { cancelled: false }]);

  const support = await user("support", "+@read -@payloads ~*");
  const [, hidden] = await support(`GET ${runs}/a`);
  assert.equal(hidden["result"], "(hidden)");
  const [, { changes }] = await ask("GET changes?topic=workflow.trial");
  assert.doesNotMatch(JSON.stringify([hidden, changes]), /secret/);
  assert.deepEqual(
    (changes as { operation: string }[]).map(({ operation }) => operation),
    ["retried the run", "signalled the run", "started the run"],
  );
});

test("cancelling a run needs the permissions for its children, too", async (t) => {
  const { ask, user, db, trial } = await trialServer(t);
  const parent = defineWorkflow("parent", (flow) => flow.child("child", trial, "x"));
  const parentState = async () => (await db.workflows.get(parent, "p"))?.state;
  db.workflows.work(parent);
  await ask("POST workflows/parent/runs", { id: "p" });
  await untilEqual(parentState, "waiting");
  const ann = await user("ann", "+@all ~workflow.parent %R~workflow.trial");
  assert.equal((await ann("POST workflows/parent/runs/p/cancel"))[0], 403);
  assert.equal(await parentState(), "waiting");
  await user("ann", "~workflow.trial");
  assert.deepEqual(await ann("POST workflows/parent/runs/p/cancel"), [200, { cancelled: true }]);
  assert.equal((await db.workflows.list(trial, { state: "cancelled" })).items.length, 1);
});

test("runs belong to their namespace", async (t) => {
  const { ask } = await serveHttpJobs(t);
  await ask("POST command", { command: ["NAMESPACE", "CREATE", "team"] });
  assert.equal((await ask(`POST ${runs}?namespace=team`, { id: "a" }))[0], 201);
  assert.equal((await ask(`GET ${runs}/a?namespace=team`))[0], 200);
  assert.equal((await ask(`GET ${runs}/a`))[0], 404);
  assert.equal((await ask(`POST ${runs}/a/signal`, { name: "paid" }))[0], 404);
  assert.deepEqual(await ask("GET workflows"), [200, { workflows: [] }]);
});
