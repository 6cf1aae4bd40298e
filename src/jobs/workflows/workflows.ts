/** Implements `db.workflows` and `tx.workflows`. */
import { must } from "../../base/assert.ts";
import { resolvePageLimit } from "../../engine/common/page.ts";
import {
  checkShape,
  objectWithFields,
  functionShape,
  numberShape,
  oneOf,
  optional,
  positiveInt32Shape,
  textShape,
} from "../../engine/common/shape.ts";
import { checkIdFormat } from "../../engine/events/batch-queries.ts";
import type { Handle, JobWorkOptions } from "../../engine/library/jobs-api.ts";
import type {
  SignalArguments,
  WorkflowRef,
  WorkflowRun,
  WorkflowRunQuery,
  WorkflowRunSummary,
  WorkflowsApi,
  WorkflowsScope,
} from "../../engine/library/workflows-api.ts";
import { RESULT_BYTES_MAX } from "../../models/events/results/result-row.ts";
import { readUnvalidatedField } from "../../engine/operations/operation.ts";
import { workflowShape } from "../job-arguments.ts";
import type { JobStore, JobTransaction } from "../job-store.ts";
import { chainAwaitable } from "../job-store.ts";
import { checkJsonAgainstSchema, fromJson, toSizeLimitedJson } from "../json-values.ts";
import { workflowInputFieldAndSchema } from "./flow.ts";
import { cancelRun, retryRun, signalRun, startRun } from "./run-changes.ts";
import { WorkflowRunHandle } from "./run-handle.ts";
import type { RunRecord, WorkflowRunRef } from "./run-record.ts";
import { checkWorkflowName, workflowStorageName } from "./run-record.ts";
import { startWorkflowWorker } from "./workflow-worker.ts";

const workOptions = objectWithFields<Pick<JobWorkOptions, "concurrency" | "onFailure">>({
  concurrency: optional(numberShape),
  onFailure: optional(functionShape),
});

const runQuery = objectWithFields<WorkflowRunQuery>({
  state: optional(oneOf(["running", "waiting", "completed", "failed", "cancelled"])),
  limit: optional(positiveInt32Shape),
  after: optional(textShape),
});

/** The workflow operations that run inside a transaction. */
export const workflowWriteOperations = {
  start(store: JobStore, tx: JobTransaction, ...args: Parameters<WorkflowsScope["start"]>) {
    const [workflow, id, value] = args;
    checkShape(workflowShape, workflow, "workflows.start() workflow");
    const run = runRef(workflow, id);
    const check = workflowInputFieldAndSchema(workflow);
    const input = toSizeLimitedJson(check.field, value, RESULT_BYTES_MAX) ?? "null";
    const started = chainAwaitable(checkJsonAgainstSchema(input, check, tx.isSync), () => {
      return startRun(tx, { ...run, input, retentionMs: workflow.retentionMs });
    });
    return chainAwaitable(started, (): Handle<never> => new WorkflowRunHandle(store, run));
  },
  signal(_: JobStore, tx: JobTransaction, ...[workflow, id, name, value]: SignalArguments) {
    checkIdFormat("Signal name", name);
    const data = toSizeLimitedJson(`Data of signal "${name}"`, value, RESULT_BYTES_MAX) ?? "null";
    return signalRun(tx, runRef(workflow, id), { name, data, at: tx.now });
  },
  cancel(_: JobStore, tx: JobTransaction, ...args: Parameters<WorkflowsScope["cancel"]>) {
    return cancelRun(tx, runRef(...args));
  },
};

export function createWorkflowsApi(store: JobStore): WorkflowsApi {
  return {
    start: async (...args) => {
      const start = (tx: JobTransaction) => workflowWriteOperations.start(store, tx, ...args);
      // A schema may validate asynchronously, which requires an asynchronous transaction.
      const hasSchema = readUnvalidatedField(args[0], "schema") !== undefined;
      return hasSchema ? store.transact(async (tx) => start(tx)) : store.write(start);
    },
    signal: (...args) => store.write((tx) => workflowWriteOperations.signal(store, tx, ...args)),
    cancel: (...args) => store.write((tx) => workflowWriteOperations.cancel(store, tx, ...args)),
    retry: async (workflow, id) => retryRun(store, runRef(workflow, id)),
    handle: (workflow, id) => new WorkflowRunHandle(store, runRef(workflow, id)),
    work: (workflow, options = {}) => {
      checkShape(workflowShape, workflow, "workflows.work() workflow");
      checkShape(workOptions, options, "workflows.work() options");
      return startWorkflowWorker(store, workflow, options);
    },
    get: async (workflow, id) => {
      const run = runRef(workflow, id);
      const record = await store
        .data()
        .bucket<RunRecord>(workflowStorageName(run))
        .findOne({ _id: id });
      return record && toWorkflowRun(run.workflow, record);
    },
    list: async (workflow, query = {}) => {
      checkShape(runQuery, query, "workflows.list() query");
      return listRuns(store, workflowName(workflow), query);
    },
  };
}

function workflowName(workflow: WorkflowRef): string {
  const name = typeof workflow === "string" ? workflow : readUnvalidatedField(workflow, "name");
  checkWorkflowName(name);
  return name;
}

function runRef(workflow: WorkflowRef, id: string): WorkflowRunRef {
  checkIdFormat("Run id", id);
  return { workflow: workflowName(workflow), id };
}

async function listRuns(store: JobStore, workflow: string, query: WorkflowRunQuery) {
  const { state, after = "" } = query;
  const limit = resolvePageLimit(query.limit);
  const projection = { state: 1, createdAt: 1, finishedAt: 1, error: 1 } as const;
  const filter = { _id: { $gt: after }, ...(state && { state }) };
  const runs = store.data().bucket<RunRecord>(workflowStorageName({ workflow }));
  const found = runs.find(filter, { projection, sort: { _id: 1 }, limit: limit + 1 });
  const items = (await found.toArray()).map((record) => summaryOf(workflow, record));
  if (items.length <= limit) return { items };
  return { items: items.slice(0, limit), next: must(items[limit - 1]).id };
}

type SummaryFields = Pick<RunRecord, "_id" | "state" | "createdAt" | "finishedAt" | "error">;

function summaryOf(workflow: string, record: SummaryFields): WorkflowRunSummary {
  const { _id: id, state, createdAt, finishedAt, error } = record;
  return {
    workflow,
    id,
    state,
    createdAt,
    ...(finishedAt === undefined ? {} : { finishedAt }),
    ...(error === undefined ? {} : { error }),
  };
}

function toWorkflowRun(workflow: string, record: RunRecord): WorkflowRun {
  const { input, result, stack, parent, signals } = record;
  const parsed = (json?: string) => (json === undefined ? {} : { result: fromJson(json) });
  const steps = record.steps.map(({ sequence: _sequence, after: _after, received, ...step }) => {
    return { ...step, ...parsed(received === undefined ? step.result : signals[received]?.data) };
  });
  return {
    ...summaryOf(workflow, record),
    input: fromJson(input),
    ...parsed(result),
    ...(stack === undefined ? {} : { stack }),
    ...(parent === undefined ? {} : { parent }),
    steps,
    signals: signals.map((signal) => ({ ...signal, data: fromJson(signal.data) })),
  };
}
