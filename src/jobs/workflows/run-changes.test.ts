import assert from "node:assert/strict";
import { test } from "node:test";
import { openLibrary, quietly } from "../../../test/support/library-database.ts";
import { defineWorkflow } from "./define-workflow.ts";

const child = defineWorkflow("child", (flow) => flow.waitFor("go"));
const parent = defineWorkflow("parent", (flow) => flow.child("c", child, undefined));

test("cancelling a run cancels its child, and cancelling a child fails its step", async (t) => {
  const { workflows, clock } = await openLibrary(t);
  workflows.work(child);
  workflows.work(parent, quietly);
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
