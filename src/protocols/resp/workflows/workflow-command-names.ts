/** Maps the workflow commands to their operations, for routing, permissions and limits. */
import type { RunsApi } from "../../../engine/events/runs-api.ts";
import type { RunWrites } from "../../../models/events/run-data/run-requests.ts";

/** The writes whose first argument is the name of a workflow. */
export const runControlCommands: ReadonlyMap<string, keyof RunWrites> = new Map([
  ["WORKFLOW.START", "startRun"],
  ["WORKFLOW.SIGNAL", "signalRun"],
  ["WORKFLOW.CANCEL", "cancelRun"],
  ["WORKFLOW.RETRY", "retryRun"],
  ["WORKFLOW.FORK", "forkRun"],
]);

/** The writes whose first argument is a delivery id. */
export const runWorkerCommands: ReadonlyMap<string, keyof RunWrites> = new Map([
  ["WORKFLOW.CLAIM", "claimRun"],
  ["WORKFLOW.STEP", "saveRun"],
  ["WORKFLOW.WAIT", "saveRun"],
  ["WORKFLOW.END", "saveRun"],
  ["WORKFLOW.SAVE", "saveRun"],
  ["WORKFLOW.WRITE", "writeOutput"],
]);

/** Any error of these aborts the transaction, so that a step's writes never commit without it. */
export const runWriteCommands: ReadonlyMap<string, keyof RunWrites> = new Map([
  ...runControlCommands,
  ...runWorkerCommands,
]);

export const runCommands: ReadonlyMap<string, keyof RunsApi> = new Map<string, keyof RunsApi>([
  ...runWriteCommands,
  ["WORKFLOW.GET", "getRun"],
  ["WORKFLOW.STEPS", "listRunSteps"],
  ["WORKFLOW.LIST", "listRuns"],
  ["WORKFLOW.READ", "readOutput"],
]);
