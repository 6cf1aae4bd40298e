import assert from "node:assert/strict";
import { test } from "node:test";
import { dayMs, openLibrary } from "../../../test/support/library-database.ts";
import { defineWorkflow } from "./define-workflow.ts";
import type { StepRun } from "./flow-api.ts";
import type { WorkflowRunQuery } from "../../engine/library/workflows-api.ts";

test("two weeks of a trial run in advance(), and its history expires", async (t) => {
  const db = await openLibrary(t);
  const start = db.clock.now();
  const mails: string[] = [];
  const send = ({ key }: StepRun) => void mails.push(`${key} ${(db.clock.now() - start) / dayMs}`);
  const trial = defineWorkflow("trial", async (flow) => {
    await flow.step("welcome", send);
    await flow.sleep("trial", 11 * dayMs);
    await flow.step("remind", send);
    const plan = (await flow.waitFor<string>("paid", { timeoutMs: 3 * dayMs })) ?? "free";
    await flow.transact("plan", (tx) => tx.bucket("users").insert({ _id: flow.id, plan }));
  });
  const worker = db.workflows.work(trial);
  for (const id of ["ann", "bob", "ann"]) await db.workflows.start(trial, id, undefined);
  await db.workflows.signal(trial, "bob", "paid", "pro");
  await db.clock.advance(14 * dayMs - 1);
  const { items } = await db.workflows.list(trial, { state: "waiting" });
  assert.deepEqual([items.map(({ id }) => id), worker.running], [["ann"], 0]);
  await db.clock.advance(1);
  const users = [
    { _id: "ann", plan: "free" },
    { _id: "bob", plan: "pro" },
  ];
  assert.deepEqual(await db.bucket("users").find().toArray(), users);
  const annsMails = mails.filter((mail) => mail.includes("ann"));
  assert.deepEqual(annsMails, ["trial/ann/welcome 0", "trial/ann/remind 11"]);
  assert.equal((await db.workflows.get("trial", "bob"))?.steps[3]?.result, "pro");
  assert.equal((await db.workflows.list(trial, { limit: 1 })).next, "ann");
  await db.clock.advance(7 * dayMs + 1000);
  assert.deepEqual(await db.workflows.list(trial), { items: [] });
});

test("list() filters by state, tag, version and time, and pages newest first", async (t) => {
  const { workflows, clock } = await openLibrary(t);
  const start = clock.now();
  for (const [n, id] of Array.from("cadbe").entries()) {
    const workflow = defineWorkflow("w", async () => {}, { version: n });
    await workflows.start(workflow, id, undefined, { meta: { odd: n % 2 } });
    await clock.advance(10);
  }
  for (const id of "ae") await workflows.cancel("w", id);
  const ids = async (query: WorkflowRunQuery): Promise<string> => {
    const { items, next: after } = await workflows.list("w", {
      order: "newest",
      limit: 2,
      ...query,
    });
    return items.map(({ id }) => id).join("") + (after ? await ids({ ...query, after }) : "");
  };
  assert.equal(await ids({}), "ebdac");
  assert.equal(await ids({ order: "id" }), "abcde");
  assert.equal(await ids({ state: "running" }), "bdc");
  assert.equal(await ids({ state: "running", meta: { odd: 0 } }), "dc");
  assert.equal(await ids({ version: 1 }), "a");
  assert.equal(await ids({ since: start + 10, until: new Date(start + 40) }), "bda");
});
