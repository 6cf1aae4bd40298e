/** Tests the HTTP routes for results and workflows on a server with several processes or nodes. */
import assert from "node:assert/strict";
import { defineWorkflow, PermanentError } from "../../src/index.ts";
import type { Database } from "../../src/index.ts";
import { BrowserPage } from "../support/browser.ts";
import { apiRequester } from "../support/http-jobs.ts";
import { ignoreFailures } from "../support/library-database.ts";
import { untilEqual } from "../support/until.ts";

const longPoll = "result?waitMs=600000&stale=true";

/** Each request has a new connection, so any process may receive it. */
export async function checkJobsOverHttp(db: Database, origin: string): Promise<void> {
  const ask = apiRequester(new BrowserPage(origin, {}));
  await ask("POST topics/http/events", { id: "a", payload: "x" });
  const result = ask(`GET topics/http/events/a/${longPoll}`);
  for await (const { deliveryId } of db.events.subscribe({ topic: "http", group: "workers" })) {
    const delivery = `POST deliveries/${encodeURIComponent(deliveryId)}`;
    for (const progress of [1, 2, 3]) await ask(`${delivery}/progress`, { progress });
    await ask(`${delivery}/ack`, { result: "done" });
    break;
  }
  const acknowledged = { state: "acknowledged", result: "done", progress: "3", updates: 3 };
  assert.deepEqual(await result, [200, acknowledged]);

  let attempts = 0;
  const workflow = defineWorkflow("http", async (flow) => {
    const data = await flow.waitFor<number>("go");
    return flow.step("fails once", () => {
      if (attempts++ === 0) throw new PermanentError("Not yet");
      return data;
    });
  });
  const runs = "workflows/http/runs";
  const outcome = async () => (await ask(`GET topics/workflow.http/events/a/${longPoll}`))[1];
  for (const id of ["a", "b"]) assert.equal((await ask(`POST ${runs}`, { id }))[0], 201);
  db.workflows.work(workflow, ignoreFailures);
  await ask(`POST ${runs}/a/signal`, { name: "go", data: 7 });
  assert.equal((await outcome())["state"], "dead");
  assert.deepEqual(await ask(`POST ${runs}/a/retry`), [200, { retried: true }]);
  assert.equal((await outcome())["result"], "7");
  assert.deepEqual(await ask(`POST ${runs}/b/cancel`), [200, { cancelled: true }]);
  await untilEqual(async () => (await ask(`GET ${runs}/b?stale=true`))[1]["state"], "cancelled");
  assert.deepEqual(await ask("GET topics/http/events/a/result?stale=true"), [200, acknowledged]);
  assert.match(JSON.stringify(await ask("GET workflows")), /"workflow":"http"/);
  await checkWorkerOverHttp(db, origin);
}

/** Executes a run, which is the child of a batch. `db` only receives the deliveries. */
export async function checkWorkerOverHttp(db: Database, origin: string): Promise<void> {
  const ask = apiRequester(new BrowserPage(origin, {}));
  const topic = "workflow.manual";
  const run = "workflows/manual/runs/m";
  const batch = {
    id: "manual",
    children: [{ topic, id: "m", payload: 5 }],
    join: { topic: "joins", payload: 0 },
  };
  for (const status of [201, 200]) assert.equal((await ask("POST batches", batch))[0], status);
  const live = await fetch(`${origin}/api/v1/${run}/output?stale=true`);
  for await (const { deliveryId } of db.events.subscribe({ topic, group: "workers" })) {
    const [, claim] = await ask(`POST ${run}/claim`, { deliveryId });
    if (claim["status"] === "settled") continue;
    assert.equal(claim["input"], "5");
    for (const written of [true, false]) {
      const output = { deliveryId, step: "a", chunks: ["x", "y\n"], sequence: 1 };
      assert.deepEqual(await ask(`POST topics/${topic}/output`, output), [200, { written }]);
      await ask(`POST ${run}/signal`, { name: "go", data: 7, id: "once" });
    }
    const steps = [
      { name: "a", kind: "step", state: "done", result: "6" },
      { name: "b", kind: "signal", state: "waiting", signals: ["go"] },
    ];
    const save = { deliveryId, revision: claim["revision"], steps, waits: ["b"], wait: {} };
    const [, { revision, ended }] = await ask(`POST ${run}/save`, save);
    assert.match(JSON.stringify(ended), /"result":"7"/);
    assert.deepEqual(await ask(`GET ${run}/stored-steps?after=1`), [200, { steps: ended }]);
    assert.equal((await ask(`POST ${run}/save`, save))[0], 404);
    await ask(`POST ${run}/save`, { deliveryId, revision, end: { result: "13" } });
    break;
  }
  const second = JSON.stringify({ cursor: "2", step: "a", attempt: 1, chunk: "y\n" });
  const rest = `id: 2\ndata: ${second}\n\nevent: end\ndata: {}\n\n`;
  assert.match(await live.text(), /id: 1\n.*id: 2\n.*event: end/s);
  const headers = { "last-event-id": "1" };
  const resumed = await fetch(`${origin}/api/v1/topics/${topic}/events/m/output`, { headers });
  assert.equal(await resumed.text(), rest);
  const [, { result, steps, stepCount, signalCount }] = await ask(`GET ${run}?history=false`);
  assert.deepEqual([result, steps, stepCount, signalCount], [13, [], 2, 1]);
  assert.equal((await ask(`GET ${run}/steps?limit=1`))[1]["next"], "1");
  assert.match(JSON.stringify(await ask(`GET ${run}/steps?after=-1`)), /"items":\[{"name":"b"/);
  assert.match(JSON.stringify(await ask("GET batches")), /"id":"manual","total":1,"done":1/);
  assert.deepEqual((await ask("GET topics/joins/events/manual"))[1]["meta"], {
    "cronos.batch": "manual",
  });
  assert.deepEqual(await ask(`POST ${run}/fork`, { id: "f", from: "b" }), [201, { forked: true }]);
  assert.equal((await db.workflows.get("manual", "f"))?.steps.length, 1);
  assert.match(JSON.stringify(await ask("GET workflow-runs?state=running")), /"id":"f"/);
}
