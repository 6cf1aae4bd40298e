/** An application process for bench/workflows.ts, on CronosDB. */
import assert from "node:assert/strict";
import { isAbsolute } from "node:path";
import type { Engine } from "../../src/engine/engine.ts";
import type { Database } from "../../src/index.ts";
import { libraryOf, thisCheckout } from "./checkout.ts";
import { reportToParentProcess } from "./figures-process.ts";
import type { Measurements } from "./figures.ts";
import { CALLERS } from "./job-rates.ts";
import { writtenBytes } from "./process-usage.ts";
import {
  FAILED_EVERY,
  runId,
  runWorkflowLoad,
  STEP_BYTES,
  WORKFLOW_NAME,
} from "./workflow-loads.ts";
import type { WorkflowLoad, WorkflowSystem } from "./workflow-loads.ts";

const { connect, defineWorkflow, open } = await libraryOf(thisCheckout);
const MONTH_MS = 30 * 86_400_000;
const STARTS_PER_TRANSACTION = 1000;

function systemOf({ workflows }: Pick<Database, "workflows">): WorkflowSystem {
  return {
    async define(run) {
      const workflow = defineWorkflow<number, number>(WORKFLOW_NAME, run);
      workflows.work(workflow, { concurrency: CALLERS });
      return async (id, input) => (await workflows.start(workflow, id, input)).result();
    },
    async listFailed(limit) {
      const page = await workflows.list(WORKFLOW_NAME, { state: "failed", order: "newest", limit });
      return page.items.map(({ id }) => id);
    },
  };
}

/** Writes the memtable to the base tree, so that those bytes count, and listings read the tree. */
async function flushAndClose(db: Pick<Database, "close">): Promise<void> {
  // An embedded database also has the methods of its engine.
  await (db as typeof db & Pick<Engine, "flush">).flush();
  await db.close();
}

/** Stores the runs to list. Only those that fail are executed; the others are due in a month. */
async function fill({ target, count }: WorkflowLoad): Promise<Measurements> {
  const db = await open(target);
  const topic = `workflow.${WORKFLOW_NAME}`;
  const failing = defineWorkflow(WORKFLOW_NAME, () => Promise.reject(new Error("Declined")));
  db.workflows.work(failing, { concurrency: CALLERS, onFailure: () => {} });
  for (let from = 0; from < count; from += STARTS_PER_TRANSACTION) {
    await db.transact((tx) => {
      for (let n = from; n < Math.min(count, from + STARTS_PER_TRANSACTION); n++) {
        const delayMs = n % FAILED_EVERY === 0 ? 0 : MONTH_MS;
        const request = { topic, id: runId(n), input: "null", in: delayMs };
        tx.events.changeRun({ operation: "startRun", request });
      }
    });
  }
  for (let n = 0; n < count; n += FAILED_EVERY) {
    await assert.rejects(db.workflows.handle(failing, runId(n)).result(), /Declined/);
  }
  const { waiting = 0, failed = 0 } = await db.events.countRuns({ topic });
  assert.equal(waiting + failed, count);
  await flushAndClose(db);
  return { waiting, failed };
}

async function measureEmbedded(options: WorkflowLoad): Promise<Measurements> {
  const db = await open(options.target);
  const before = writtenBytes();
  const measured = await runWorkflowLoad(systemOf(db), options);
  await flushAndClose(db);
  if (options.load !== "large") return measured;
  const { calls, pages } = writtenBytes();
  const resultBytes = options.count * STEP_BYTES;
  return {
    ...measured,
    written: (calls - before.calls) / resultBytes,
    writtenPages: (pages - before.pages) / resultBytes,
  };
}

await reportToParentProcess(async (options: WorkflowLoad) => {
  if (options.load === "fill") return fill(options);
  if (isAbsolute(options.target)) return measureEmbedded(options);
  return runWorkflowLoad(systemOf(await connect(options.target)), options);
});
