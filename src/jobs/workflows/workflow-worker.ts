/** Consumes the events of a workflow, executes their runs, and stores the outcomes. */
import { AsyncResource } from "node:async_hooks";
import type { Filter, UpdateOperators } from "../../engine/documents/library/document-types.ts";
import type { EventDelivery, EventWorker } from "../../engine/events/events-api.ts";
import type { JobWorkOptions } from "../../engine/library/jobs-api.ts";
import type { Workflow } from "../../engine/library/workflows-api.ts";
import { readUnvalidatedField } from "../../engine/operations/operation.ts";
import type { JobStore } from "../job-store.ts";
import { resolveAwaitables } from "../job-store.ts";
import { parseHandlerInput, payloadText, resultToJson } from "../json-values.ts";
import { startWorkerWithSetup } from "../worker-with-setup.ts";
import { WorkflowExecution } from "./execution.ts";
import type { WorkflowExecutionDependencies, WorkflowRunOutcome } from "./execution.ts";
import { workflowInputFieldAndSchema } from "./flow.ts";
import { newRunRecord, zeroIfNotFound, notifyRelatedRunsOfEnd, retryRun } from "./run-changes.ts";
import { RunHistory } from "./run-history.ts";
import {
  runFinishAndExpiryTimes,
  toStoredErrorFields,
  failureFieldsToUnset,
  workflowStorageName,
  isRunUnfinished,
  WORKFLOW_RESUME_EVENT_TAG,
} from "./run-record.ts";
import type { RunRecord, StepRecord } from "./run-record.ts";
import { StepError } from "./step-error.ts";

/**
 * The retry policy of a run's event, which fails only if a worker crashes or loses the database.
 * The event must not become a dead letter then, because the run's document and its parent would not
 * be updated. CLAIMS_MAX limits the attempts instead.
 */
const eventRetry = { attempts: 1_000_000, backoffMs: 1000, maxBackoffMs: 30_000 };
const CLAIMS_MAX = 20;

type AnyWorkflow = Workflow<unknown, unknown>;

export function startWorkflowWorker(
  store: JobStore,
  workflow: AnyWorkflow,
  options: JobWorkOptions,
): EventWorker {
  const topic = workflowStorageName({ workflow: workflow.name });
  // Start timers in the async context of work()'s caller. In the handler's context, they would let
  // a simulated clock advance while a step is running.
  const after = AsyncResource.bind((ms: number, fire: () => void) => store.clock.after(ms, fire));
  let isClosing = false;
  return startWorkerWithSetup(store, {
    options: { ...options, topic, storeResults: true },
    prepare: async () => {
      const runs = store.data().bucket<RunRecord>(topic);
      await store.data().events.setFailurePolicy(topic, { retry: eventRetry });
      await runs.createIndex({ expiresAt: 1 }, { expireAfterSeconds: 0, sparse: true });
    },
    onClosing: () => (isClosing = true),
    handle: async (event) => {
      const record = await claim(store, workflow, event);
      // This is a duplicate event for a run that has already ended.
      if (record === undefined || !isRunUnfinished(record)) return record?.result;
      if (record.retrySteps !== undefined) await retryChildren(store, record);
      const history = new RunHistory(store, { workflow: workflow.name, id: event.id }, record);
      const parts = { store, history, event, after, isClosing: () => isClosing };
      const outcome = await execute(parts, workflow);
      return outcome && finish(parts, outcome);
    },
  });
}

/**
 * Takes ownership of a run, so that writes by its earlier workers fail. A run that has ended is
 * returned unchanged.
 */
async function claim(
  store: JobStore,
  workflow: AnyWorkflow,
  event: EventDelivery,
): Promise<RunRecord | undefined> {
  const runs = store.data().bucket<RunRecord>(event.topic);
  const { id } = event;
  if (event.meta[WORKFLOW_RESUME_EVENT_TAG] === undefined) {
    const { name, retentionMs } = workflow;
    const run = { workflow: name, id, input: payloadText(event), retentionMs };
    const $setOnInsert = newRunRecord(run, store.clock.now());
    await runs.updateOne({ _id: id }, { $setOnInsert }, { upsert: true });
  }
  const take = (filter: Filter<RunRecord>, more: UpdateOperators<RunRecord> = {}) => {
    const update = { $set: { state: "running" }, $inc: { revision: 1, claims: 1 } } as const;
    return runs.findOneAndUpdate(filter, { ...update, ...more }, { returnDocument: "after" });
  };
  const live = await take({ _id: id, state: { $in: ["running", "waiting"] } });
  if (live !== undefined) return live;
  const redriven = await take(
    { _id: id, deadLetter: eventPosition(event) },
    { $unset: failureFieldsToUnset },
  );
  if (redriven !== undefined) return redriven;
  const record = await runs.findOne({ _id: id });
  // Claim again if the run is unfinished after all: retry() may have restarted it since the updates
  // above.
  return record !== undefined && isRunUnfinished(record) ? claim(store, workflow, event) : record;
}

/**
 * Retries failed child runs. An expired child is not restarted, or its steps would take effect
 * twice.
 */
async function retryChildren(store: JobStore, { steps, retrySteps }: RunRecord): Promise<void> {
  for (const { name, child } of steps) {
    if (child && retrySteps?.includes(name)) await retryRun(store, child).catch(zeroIfNotFound);
  }
}

async function execute(deps: WorkflowExecutionDependencies, workflow: AnyWorkflow) {
  const { input, claims } = deps.history.record;
  if (claims > CLAIMS_MAX) {
    const cause = "its worker crashed or could not write to the database";
    return { error: new Error(`The run was interrupted ${CLAIMS_MAX} times in a row: ${cause}`) };
  }
  return new WorkflowExecution(deps).run(async (flow) => {
    const result = await workflow.run(
      flow as never,
      await parseHandlerInput(input, workflowInputFieldAndSchema(workflow)),
    );
    return resultToJson(`Result of workflow ${workflow.name}`, result);
  });
}

async function finish(
  { store, history, event }: WorkflowExecutionDependencies,
  outcome: WorkflowRunOutcome,
) {
  const { record } = history;
  const end = endOf(outcome, history, event);
  const { result, error, stack } = end;
  await store.write((tx) => {
    return resolveAwaitables<unknown>([
      history.write(tx, { ...end, ...runFinishAndExpiryTimes(record, tx.now) }),
      end.state === "failed"
        ? tx.events.nack(event, error, { stack, final: true })
        : tx.events.ack(event, { result }),
      notifyRelatedRunsOfEnd(tx, history.run, { ...record, steps: history.steps }),
    ]);
  });
  // Rethrow only to report the error to onFailure or the log. The event's outcome is already
  // stored.
  if ("error" in outcome) throw outcome.error;
}

function endOf(
  outcome: WorkflowRunOutcome,
  history: RunHistory,
  event: EventDelivery,
): Partial<RunRecord> {
  if ("result" in outcome) {
    const { result } = outcome;
    return result === undefined ? { state: "completed" } : { state: "completed", result };
  }
  const retrySteps = stepsToRetry(history.steps, outcome.error);
  return {
    state: "failed",
    ...toStoredErrorFields(outcome.error),
    deadLetter: eventPosition(event),
    retrySteps,
  };
}

/**
 * Returns the steps that a retry repeats: the step whose error ended the run, and failed steps
 * after which no step was requested. The workflow's code handled the other failures, and must take
 * the same path again.
 */
function stepsToRetry(steps: readonly StepRecord[], error: unknown): string[] {
  const thrown = [error, readUnvalidatedField(error, "cause")].find(
    (each) => each instanceof StepError,
  );
  const lastSeen = Math.max(0, ...steps.map(({ after = 0 }) => after));
  const failed = steps.filter(({ state, name, child, sequence = 0 }) => {
    // Include a step whose child run is still running, because the child may fail after its parent.
    if (child !== undefined && state === "waiting") return true;
    return state === "failed" && (name === thrown?.step || sequence > lastSeen);
  });
  return failed.map(({ name }) => name);
}

function eventPosition({ partition, offset }: EventDelivery): string {
  return `${partition}:${offset}`;
}
