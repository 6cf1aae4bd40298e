import assert from "node:assert/strict";
import { test } from "node:test";
import { dayMs, openLibrary, ignoreFailures } from "../../../test/support/library-database.ts";
import { defineWorkflow } from "./define-workflow.ts";

const child = defineWorkflow("child", (flow) => flow.waitFor("go"));
const parent = defineWorkflow("parent", (flow) => flow.child("c", child, undefined));

test("cancelling a run cancels its child, and cancelling a child fails its step", async (t) => {
  const { workflows, clock } = await openLibrary(t);
  workflows.work(child);
  workflows.work(parent, ignoreFailures);
  const first = await workflows.start(parent, "a", undefined);
  const second = await workflows.start(parent, "b", undefined);
  await clock.advance(0);
  assert.deepEqual([await first.cancel(), await first.cancel()], [true, false]);
  await assert.rejects(first.result(), { state: "cancelled" });
  assert.equal(await workflows.signal(child, "parent/a/c", "go"), false);
  await workflows.cancel(child, "parent/b/c");
  await assert.rejects(second.result(), /Step "c" failed: The child run was cancelled/);
});

test("retry() continues a run whose event an operator has cancelled", async (t) => {
  const { workflows, events } = await openLibrary(t);
  const handle = await workflows.start(child, "a", undefined);
  assert.equal(await workflows.retry(child, "a"), false);
  await workflows.signal(child, "a", "go", 1);
  await events.cancel({ topic: "workflow.child", prefix: "" });
  await assert.rejects(handle.result(), /has lost its event/);
  workflows.work(child);
  assert.equal(await workflows.retry(child, "a"), true);
  assert.equal(await handle.result(), 1);
});

test("a child is kept until its parent has ended, and expires after that", async (t) => {
  const { workflows, clock } = await openLibrary(t);
  workflows.work(child);
  const worker = workflows.work(parent);
  const handle = await workflows.start(parent, "a", undefined);
  await clock.advance(0);
  await worker.close();
  await workflows.signal(child, "parent/a/c", "go", 7);
  await clock.advance(30 * dayMs);
  workflows.work(parent);
  assert.equal(await handle.result(), 7);
  await clock.advance(8 * dayMs);
  assert.equal(await workflows.get(child, "parent/a/c"), undefined);
});

test("one retry continues all failed children, and never starts one again", async (t) => {
  const db = await openLibrary(t);
  const { workflows, clock } = db;
  let isFixed = false;
  const part = defineWorkflow("part", async (flow, n: number) => {
    await flow.transact("charge", async (tx) => void (await tx.keys().increment("charges")));
    await flow.sleep("wait", n * 1000);
    if (!isFixed) throw new Error("Down");
    return n;
  });
  const all = defineWorkflow(
    "all",
    (flow) => {
      return Promise.all([1, 2, 3].map((n) => flow.child(`${n}`, part, n)));
    },
    { retentionMs: 30 * dayMs },
  );
  workflows.work(part, ignoreFailures);
  workflows.work(all, ignoreFailures);
  for (const id of ["kept", "lost"]) await workflows.start(all, id, undefined);
  await clock.advance(10 * dayMs);
  isFixed = true;
  await db.bucket("workflow.part").deleteOne({ _id: "all/lost/1" });
  for (const id of ["kept", "lost"]) await workflows.retry(all, id);
  assert.deepEqual(await workflows.handle(all, "kept").result(), [1, 2, 3]);
  await assert.rejects(workflows.handle(all, "lost").result(), /child run has expired/);
  assert.equal(String(await db.keys.get("charges")), "6");
});

test("a run that reuses an expired id gets new children", async (t) => {
  const { workflows, clock } = await openLibrary(t);
  const echo = defineWorkflow("echo", async (_, text: string) => text);
  const brief = defineWorkflow("brief", (flow, text: string) => flow.child("c", echo, text), {
    retentionMs: 1000,
  });
  workflows.work(echo);
  workflows.work(brief);
  for (const text of ["old", "new"]) {
    assert.equal(await (await workflows.start(brief, "a", text)).result(), text);
    await clock.advance(dayMs);
  }
});
