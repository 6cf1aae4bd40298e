import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { checkWorkerOverHttp } from "../../../../test/contracts/jobs-over-http.ts";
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
  const counts = { running: 0, waiting: 1, failed: 0, completed: 0, cancelled: 0, blocked: 0 };
  const workflows = [{ workflow: "trial", ...counts, paused: false }];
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
  for (const part of ["?history=false", "/steps", "/signals"]) {
    assert.match(JSON.stringify(await ask(`GET ${runs}/a${part}`)), /secret/);
    assert.match(JSON.stringify(await support(`GET ${runs}/a${part}`)), /^(?!.*secret).*hidden/);
  }
  const operator = await user("operator", "+@all -@payloads ~*");
  for (const part of ["output", "stored-steps"])
    assert.equal((await operator(`GET ${runs}/a/${part}`))[0], 403);
  const [, { changes }] = await ask("GET changes?topic=workflow.trial");
  assert.doesNotMatch(JSON.stringify([hidden, changes]), /secret/);
  assert.deepEqual(
    (changes as { operation: string }[]).map(({ operation }) => operation),
    ["retried the run", "signalled the run", "started the run"],
  );
});

test("cancelling a run needs no permissions for its children", async (t) => {
  const { ask, user, db, trial } = await trialServer(t);
  const parent = defineWorkflow("parent", (flow) => flow.child("child", trial, "x"));
  const parentState = async () => (await db.workflows.get(parent, "p"))?.state;
  db.workflows.work(parent);
  await ask("POST workflows/parent/runs", { id: "p" });
  await untilEqual(parentState, "waiting");
  const ann = await user("ann", "+workflow.cancel ~workflow.parent");
  assert.deepEqual(await ann("POST workflows/parent/runs/p/cancel"), [200, { cancelled: true }]);
  await untilEqual(
    async () => (await db.workflows.list(trial, { state: "cancelled" })).items.length,
    1,
  );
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

test("a claim identifies the run's namespace for idempotency keys", async (t) => {
  const { ask, db } = await serveHttpJobs(t);
  await db.namespaces.create("team");
  const topic = "workflow.trial";
  for (const [namespace, expected] of [
    ["team", "team~1"],
    ["global", undefined],
  ] as const) {
    const { events } = db.namespace(namespace);
    await events.startRun({ topic, id: "a", input: "1" });
    for await (const { deliveryId } of events.subscribe({ topic, group: "workers" })) {
      const [, reply] = await ask(`POST ${runs}/a/claim?namespace=${namespace}`, { deliveryId });
      assert.deepEqual([reply["status"], reply["firstNamespace"]], ["claimed", expected]);
      break;
    }
  }
});

test("a start is a document only while the workflow may have no current worker", async (t) => {
  const { ask, db } = await serveHttpJobs(t);
  const documents = db.bucket("workflow.trial");
  await documents.createIndex({ expiresAt: 1 });
  for (const body of [{ id: "old" }, { id: "delayed", delayMs: 3_600_000 }, { id: "new" }]) {
    assert.equal((await ask(`POST ${runs}`, body))[0], 201);
    assert.equal((await ask(`POST ${runs}`, { id: "old" }))[0], 200);
  }
  assert.deepEqual(await documents.distinct("_id"), ["old"]);
  assert.match(JSON.stringify(await ask("GET workflows")), /"running":2,"waiting":1/);
  for await (const { id, deliveryId } of db.events.subscribe({
    topic: "workflow.trial",
    group: "workers",
  })) {
    if (id !== "old") continue;
    assert.equal((await ask(`POST ${runs}/other/claim`, { deliveryId }))[0], 404);
    assert.deepEqual(await ask(`POST ${runs}/old/claim`, { deliveryId }), [
      200,
      { status: "unknown", id },
    ]);
    break;
  }
});

test("pages across workflows have each permitted run once, even within a millisecond", async (t) => {
  const { ask, user, db } = await serveHttpJobs(t);
  const history = { input: "1", retentionMs: 1, steps: [], signals: [] };
  for (const topic of ["workflow.b", "workflow.a", "workflow.c"]) {
    for (const [id, createdAt] of Object.entries({ x: 5, y: 6, z: 6 })) {
      await db.events.importRun({ topic, id, createdAt, meta: { id }, ...history });
    }
  }
  const list = async (query: string, as = ask, after = ""): Promise<string> => {
    const [, { items, next }] = await as(`GET workflow-runs?${query}${after}`);
    const names = (items as { workflow: string; id: string }[]).map((run) => run.workflow + run.id);
    return next === undefined ? `${names}` : `${names},${await list(query, as, `&after=${next}`)}`;
  };
  for (const limit of [1, 2, 3, 9])
    assert.equal(await list(`limit=${limit}`), "az,ay,bz,by,cz,cy,ax,bx,cx");
  assert.equal(await list("limit=1&meta.id=y"), "ay,by,cy");
  assert.equal(await list("limit=1&until=6"), "ax,bx,cx");
  assert.equal(await list("since=6", await user("ann", "+workflow.list ~workflow.b")), "bz,by");
  assert.equal((await ask("GET workflow-runs?after=x"))[0], 400);
});

test("a worker, its output and a batch need only HTTP", async (t) => {
  const { db, origin } = await serveHttpJobs(t);
  await checkWorkerOverHttp(db, origin);
});

test("batches are listed newest first, to those who may read the join", async (t) => {
  const { ask, user } = await serveHttpJobs(t);
  const children = [{ topic: "a", payload: 1 }];
  const batch = (id: string) => ({ id, children, join: { topic: id, payload: 1 } });
  const ann = await user("ann", "+@all ~b");
  assert.equal((await ann("POST batches", batch("b")))[0], 403);
  for (const id of ["b", "c", "a"]) await ask("POST batches", batch(id));
  const ids = ([, { items }]: Awaited<ReturnType<typeof ask>>) =>
    (items as { id: string }[]).map(({ id }) => id);
  const first = await ask("GET batches?limit=2");
  assert.deepEqual(ids(first), ["a", "c"]);
  assert.deepEqual(ids(await ask(`GET batches?after=${first[1]["next"]}`)), ["b"]);
  assert.deepEqual(ids(await ann("GET batches")), ["b"]);
  await ask("POST command", { command: ["NAMESPACE", "CREATE", "team"] });
  assert.deepEqual(ids(await ask("GET batches?namespace=team")), []);
});
