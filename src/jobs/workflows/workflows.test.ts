import assert from "node:assert/strict";
import { test } from "node:test";
import { dayMs, openLibrary } from "../../../test/support/library-database.ts";
import { defineWorkflow } from "./define-workflow.ts";
import type { StepRun } from "./flow-api.ts";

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
