/** Implements `db.workflows`. */
import { checkShape } from "../../engine/common/shape.ts";
import { isInAsyncTransaction } from "../../engine/library/transaction-limiter.ts";
import type { WorkflowsApi } from "../../engine/library/workflows-api.ts";
import { workflowShape } from "../job-arguments.ts";
import { chainAwaitable } from "../job-store.ts";
import type { JobStore } from "../job-store.ts";
import { getRun, listRuns } from "./read-runs.ts";
import { cancelRun, forkRun, retryRun, signalRun, startRun } from "./run-changes.ts";
import { WorkflowRunHandle } from "./run-handle.ts";
import { prepareSignal, startRequest } from "./run-inputs.ts";
import { runAddress, workflowTopic } from "./run-names.ts";
import { cancelRequest, workflowWriteOperations } from "./transaction-workflows.ts";
import { optionShapes } from "./workflow-arguments.ts";
import { startWorkflowWorker } from "./workflow-worker.ts";

export function createWorkflowsApi(store: JobStore): WorkflowsApi {
  // Inside a transaction of this database, `db.workflows` instead of `tx.workflows` is a mistake.
  // Starting another transaction reports it.
  const nested = workflowWriteOperations;
  return {
    start: async (...args) => {
      if (isInAsyncTransaction()) return store.write((tx) => nested.start(store, tx, ...args));
      // Without an async schema, nothing may be awaited here, or a later call would come first.
      return chainAwaitable(startRequest(args), async (request) => {
        await startRun(store, request);
        return new WorkflowRunHandle<never>(store, request);
      });
    },
    signal: async (...args) => {
      if (isInAsyncTransaction()) return store.write((tx) => nested.signal(store, tx, ...args));
      return chainAwaitable(prepareSignal(args), (signal) => signalRun(store, signal));
    },
    cancel: async (...args) => {
      if (isInAsyncTransaction()) return store.write((tx) => nested.cancel(store, tx, ...args));
      return cancelRun(store, cancelRequest(...args));
    },
    retry: async (workflow, id, options = {}) => {
      const run = runAddress(workflow, id);
      checkShape(optionShapes.retry, options, "workflows.retry() options");
      return retryRun(store, { ...run, force: options.force });
    },
    fork: async (workflow, id, options) => {
      const run = runAddress(workflow, id);
      checkShape(optionShapes.fork, options, "workflows.fork() options");
      const fork = runAddress(workflow, options.id);
      const version =
        typeof workflow !== "string" && "version" in workflow ? workflow.version : undefined;
      await forkRun(store, { ...run, newId: fork.id, from: options.from, version });
      return new WorkflowRunHandle(store, fork);
    },
    handle: (workflow, id) => new WorkflowRunHandle(store, runAddress(workflow, id)),
    work: (workflow, options = {}) => {
      checkShape(workflowShape, workflow, "workflows.work() workflow");
      checkShape(optionShapes.work, options, "workflows.work() options");
      return startWorkflowWorker(store, workflow, options);
    },
    get: async (workflow, id) => getRun(store, runAddress(workflow, id)),
    list: async (workflow, query = {}) => {
      checkShape(optionShapes.list, query, "workflows.list() query");
      return listRuns(store, workflowTopic(workflow), query);
    },
  };
}
