/**
 * How a run is stored: one document in the bucket "workflow.<name>", and one event with the run's
 * id in the topic of the same name.
 *
 *   state                 its event
 *   running               is due, or a worker has it
 *   waiting               is pending until the next timer, or held if there is none
 *   completed             is acknowledged with the result
 *   failed                is a dead letter; redriving it retries the run
 *   cancelled             is cancelled
 *
 * Document and event always change in one transaction. Users' values are JSON text, so that their
 * field names mean nothing to the query language.
 */
import { invalidArgumentError } from "../../base/invalid-argument.ts";
import { formatTruncatedStack, formatErrorSummary } from "../../base/thrown-text.ts";
import type { AnyEventInput } from "../../engine/events/publish-api.ts";
import type { WorkflowState, WorkflowStep } from "../../engine/library/workflows-api.ts";
import { StepError } from "./step-error.ts";

export const WORKFLOW_STORAGE_NAME_PREFIX = "workflow.";
export const RUN_RETENTION_MS_DEFAULT = 7 * 86_400_000;

/** The limits of a run's document, which is rewritten for each step and must stay below 16 MiB. */
export const runHistoryLimits = {
  steps: 1000,
  signals: 1000,
  /** The maximum total size of the step results and, separately, of the signals. */
  bytes: 4 * 1024 * 1024,
  errorCharacters: 500,
  stackCharacters: 1000,
} as const;

/** The tag of an event that resumes a run. Any other event in the topic starts a run. */
export const WORKFLOW_RESUME_EVENT_TAG = "cronos.resume";

const NAME_BYTES_MAX = 200;

export interface WorkflowRunRef {
  readonly workflow: string;
  readonly id: string;
}

export interface StepRecord extends Omit<WorkflowStep, "result"> {
  readonly result?: string;
  /** The position of a finished step in the order of completion, which is also the replay order. */
  readonly sequence?: number;
  /**
   * The `sequence` of the last step result that the workflow's function had received when it
   * requested this step.
   */
  readonly after: number;
  /** The index of the signal that this step has consumed. */
  readonly received?: number;
}

export interface SignalRecord {
  readonly name: string;
  readonly data: string;
  readonly at: number;
}

export interface RunRecord {
  readonly _id: string;
  readonly state: WorkflowState;
  readonly input: string;
  readonly createdAt: number;
  readonly retentionMs: number;
  readonly parent?: WorkflowRunRef;
  readonly steps: StepRecord[];
  readonly signals: SignalRecord[];
  /** The optimistic lock. A worker's write increments it, and requires the previous value. */
  readonly revision: number;
  /** How often a worker has taken the run since it last made progress. */
  readonly claims: number;
  readonly result?: string;
  readonly error?: string;
  readonly stack?: string;
  readonly finishedAt?: number;
  readonly expiresAt?: Date;
  /**
   * The partition and offset of a failed run's dead letter. The field `retrySteps` names the steps
   * that a retry of the run repeats.
   */
  readonly deadLetter?: string;
  readonly retrySteps?: string[];
}

/** The fields to $unset when a failed run is retried. */
export const failureFieldsToUnset = {
  error: "",
  stack: "",
  finishedAt: "",
  expiresAt: "",
  deadLetter: "",
} as const;

export function checkWorkflowName(name: unknown): asserts name is string {
  const isValid = typeof name === "string" && /^[^\0]+$/.test(name) && name.isWellFormed();
  if (isValid && Buffer.byteLength(name) <= NAME_BYTES_MAX) return;
  throw invalidArgumentError("Workflow name", name, `text of 1 to ${NAME_BYTES_MAX} bytes`);
}

/** Returns the name that the workflow's topic and bucket share. */
export function workflowStorageName({ workflow }: Pick<WorkflowRunRef, "workflow">): string {
  return WORKFLOW_STORAGE_NAME_PREFIX + workflow;
}

export function formatRunLabel({ workflow, id }: WorkflowRunRef): string {
  return `Run ${id} of workflow ${workflow}`;
}

export function isRunUnfinished({ state }: Pick<RunRecord, "state">): boolean {
  return state === "running" || state === "waiting";
}

export function createResumeEvent(run: WorkflowRunRef, at?: number): AnyEventInput {
  const event = {
    topic: workflowStorageName(run),
    id: run.id,
    payload: "null",
    meta: { [WORKFLOW_RESUME_EVENT_TAG]: "1" },
  };
  return at === undefined ? event : { ...event, at };
}

export function runFinishAndExpiryTimes({ retentionMs }: RunRecord, now: number) {
  return { finishedAt: now, expiresAt: new Date(now + retentionMs) };
}

export function toStoredErrorFields(thrown: unknown): { error: string; stack?: string } {
  const own = thrown instanceof StepError ? thrown : undefined;
  const error = own?.message ?? formatErrorSummary(thrown);
  const stack = typeof own?.cause === "string" ? own.cause : formatTruncatedStack(thrown);
  return {
    error: error.slice(0, runHistoryLimits.errorCharacters).toWellFormed(),
    ...(stack ? { stack: stack.slice(0, runHistoryLimits.stackCharacters).toWellFormed() } : {}),
  };
}
