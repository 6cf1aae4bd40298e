import assert from "node:assert/strict";
import { test } from "node:test";
import { BrowserPage } from "../../../../test/support/browser.ts";
import { startInProcessServer } from "../../../../test/support/in-process-server.ts";

test("/tasks and its former name /jobs reach the same tasks", async (t) => {
  const page = new BrowserPage((await startInProcessServer(t)).http);
  const ask = async <Body = object>(line: string, body?: object): Promise<Body> => {
    return (await page.ask(line.replace(" ", " /api/v1/"), body)).json<Body>();
  };
  const request = { action: "delete-keys", filter: { prefix: "a" }, delayMs: 3_600_000 };
  const tasks: object[] = [];
  for (const [name, otherName] of [
    ["tasks", "jobs"],
    ["jobs", "tasks"],
  ]) {
    const { id } = await ask<{ id: number }>(`POST ${name}`, request);
    for (const [verb, state] of [
      ["pause", "paused"],
      ["resume", "running"],
      ["stop", "stopped"],
    ]) {
      const changed = await ask(`POST ${otherName}/${id}/${verb}`);
      assert.deepEqual(await ask(`GET ${name}/${id}`), { ...changed, id, state });
    }
    tasks.unshift(await ask(`GET ${name}/${id}`));
  }
  assert.deepEqual(await ask("GET tasks"), { tasks });
  assert.deepEqual(await ask("GET jobs"), { jobs: tasks });

  const { changes } = await ask<{ changes: { operation: string }[] }>("GET changes");
  const entries = ["stopped the task", "resumed the task", "paused the task", "started a task"];
  assert.deepEqual(
    changes.map(({ operation }) => operation),
    [...entries, ...entries],
  );

  const { error } = await ask<{ error: { details: object } }>("GET jobs/9");
  assert.deepEqual(error.details, { task: 9, job: 9 });

  const { may } = (await page.ask("GET /session")).json<{ may: string[] }>();
  assert.ok(may.includes("startJob:cancel"));
  assert.deepEqual(
    may.filter((name) => name.includes("Job")).map((name) => name.replace("Job", "Task")),
    may.filter((name) => name.includes("Task")),
  );
});
