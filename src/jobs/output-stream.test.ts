import assert from "node:assert/strict";
import { test } from "node:test";
import {
  busyFor,
  dayMs,
  ignoreFailures,
  openLibrary,
} from "../../test/support/library-database.ts";
import type { OutputChunk } from "../engine/library/jobs-api.ts";
import { defineJob } from "./define-job.ts";
import { defineWorkflow } from "./workflows/define-workflow.ts";

async function read(stream: AsyncIterable<OutputChunk>): Promise<string[]> {
  const texts = [];
  for await (const { step = "", attempt, chunk } of stream)
    texts.push(`${step}${attempt}:${chunk}`);
  return texts;
}

test("a run's output is followed across sleeps, and an interruption begins a new attempt", async (t) => {
  const db = await openLibrary(t);
  const workflow = defineWorkflow("w", async (flow) => {
    await flow.step("a", async ({ write }) => {
      await write("x");
      await busyFor(db, 100);
      void write("y");
    });
    await flow.sleep("nap", 100);
    await flow.step("b", ({ write }) => void [write("z"), write("note", "log")]);
  });
  const handle = await db.workflows.start(workflow, "r", undefined);
  const live = read(handle.stream());
  db.workflows.work(workflow);
  await db.clock.advance(50);
  await db.events.reschedule({ topic: "workflow.w", ids: ["r"] }, db.clock.now());
  await db.clock.advance(1000);
  assert.deepEqual(await live, ["a1:x", "a2:x", "a2:y", "b1:z"]);
  assert.deepEqual(await read(handle.stream({ after: "3" })), ["b1:z"]);
  assert.deepEqual(await read(handle.stream({ name: "log" })), ["b1:note"]);
});

test("a job's output is stored before its end, and expires with it", async (t) => {
  const db = await openLibrary(t);
  const job = defineJob<string>("j");
  await db.events.configureTopic("j", { retentionMs: dayMs });
  db.jobs.work(job, ignoreFailures, async (text, { write, attempt }) => {
    await write(text);
    assert.equal(attempt, 2);
    void write("end");
  });
  for (const text of ["old", "new"]) {
    const live = read((await db.jobs.add(job, text, { id: "a", replace: true })).stream());
    await db.clock.advance(5000);
    assert.deepEqual(await live, [`1:${text}`, `2:${text}`, "2:end"]);
  }
  await db.clock.advance(3 * dayMs);
  assert.deepEqual(await read(db.jobs.handle(job, "a").stream()), []);
});
