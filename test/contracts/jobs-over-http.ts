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
}
