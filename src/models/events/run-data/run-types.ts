/** The stored state of workflow runs and their steps. Times are Unix ms. */

export { RUN_EVENT_TAG, runEventKinds, WORKFLOW_TOPIC_PREFIX } from "../messages/run-event-tag.ts";

export const RUN_RETENTION_MS_DEFAULT = 7 * 86_400_000;

/** The tag with a run's key, which the `perKey` limits of the workers' group use. */
export const RUN_KEY_TAG = "cronos.key";

/** RUN_EVENT_TAG of a batch's event that starts a run. The workflow's version follows. */
export const CALL_TAG_PREFIX = "call:";

/** The position of a state in this list is part of index keys. */
export const runStates = ["running", "waiting", "completed", "failed", "cancelled"] as const;
/** The state of a run. */
export type RunState = (typeof runStates)[number];

export const stepKinds = ["step", "transact", "sleep", "signal", "child", "job", "undo"] as const;
export const stepStates = ["running", "waiting", "done", "failed"] as const;

/** The options of a workflow's definition that the server applies. */
export interface RunSettings {
  readonly version?: number | undefined;
  readonly retentionMs?: number | undefined;
  readonly timeoutMs?: number | undefined;
  /** The maximum number of begun, unfinished runs with the same key. */
  readonly runsPerKey?: number | undefined;
}

/** The error that a step's function threw. */
export interface OriginalError {
  readonly name: string;
  readonly message: string;
  readonly code?: string | number;
}

/** The error of one attempt of a step. */
export interface StepFailure {
  readonly error: string;
  readonly stack?: string | undefined;
  readonly original?: OriginalError | undefined;
}

/** A step as it is stored. */
export interface StepRow {
  /** The position in the order in which the steps were requested. */
  readonly index: number;
  readonly name: string;
  readonly kind: (typeof stepKinds)[number];
  readonly state: (typeof stepStates)[number];
  readonly startedAt: number;
  readonly finishedAt?: number | undefined;
  /** The position in the order in which the steps ended, which is also the replay order. */
  readonly sequence?: number | undefined;
  readonly failures: number;
  /** The last error, unless the step has succeeded since. */
  readonly failure?: StepFailure | undefined;
  /** The last few failed attempts. */
  readonly attempts?: readonly { attempt: number; at: number; error: string }[] | undefined;
  readonly until?: number | undefined;
  readonly signals?: readonly string[] | undefined;
  /** The name of the signal that the step has received. */
  readonly signal?: string | undefined;
  readonly signalId?: string | undefined;
  readonly signalNumber?: number | undefined;
  /** The child run or job. `isDocument` marks a child that 0.2.0 started. */
  readonly child?: { topic: string; id: string; isDocument?: boolean | undefined } | undefined;
  /** Whether the child has failed, so that somebody may have redriven it since. */
  readonly hasChildDied?: boolean | undefined;
  /** Whether a retry with force has reopened the step. Its child is retried with force too. */
  readonly isForced?: boolean | undefined;
  readonly result?: string | undefined;
  readonly hasUndo?: boolean | undefined;
  /** For an undo step: the name of the step that it undoes. */
  readonly undoes?: string | undefined;
  readonly isUndone?: boolean | undefined;
  /** How often the step was undone and then repeated. It is part of the idempotency key. */
  readonly round?: number | undefined;
  /** The first `sequence` of such a step. It keeps that place in the replay order. */
  readonly firstSequence?: number | undefined;
  /** The result that was undone, until the step is done again. A replay for an undo needs it. */
  readonly undoneResult?: string | undefined;
  /** Whether a fork has copied the step. Only the original run may undo it. */
  readonly isCopy?: boolean | undefined;
}

/** A signal as it is stored. */
export interface StoredSignal {
  readonly name: string;
  readonly data: string;
  readonly at: number;
  readonly id?: string | undefined;
}

/** How a run that does not complete ends, once its steps are undone. */
export interface RunStop {
  readonly state: "failed" | "cancelled";
  readonly error?: string | undefined;
  readonly stack?: string | undefined;
  readonly needsForce?: boolean | undefined;
  /** See RunFailure. */
  readonly lastStep?: string | undefined;
  readonly skipsUndo?: boolean | undefined;
  /** Whether only the run's event was cancelled, so that retry() may continue the run. */
  readonly isResumable?: boolean | undefined;
}

/** Distinguishes an event from others with its id. `origin` is when it was first published, or 0. */
export type EventIdentity = readonly [partition: number, offset: number, origin: number];

/** The step that waits for a child run or a job. */
export interface StepLink {
  readonly topic: string;
  readonly id: string;
  /** The `historyId` of the step's run. */
  readonly historyId: number;
  /** The run's `retries` when it sent the link. It shows whether a message has preceded a retry. */
  readonly retries?: number | undefined;
  readonly step: string;
  /** The step's job, once its shard knows it. See results/linked-event.ts. */
  readonly event?: EventIdentity | undefined;
}

/** How far a retry has got with the run's children. See runs/resume-children.ts. */
interface ChildResumption {
  readonly force: boolean;
  /** The rows of the next page. It is unset after the last page. */
  part?: "childEnd" | "openChild" | undefined;
  /** The name of the step after which the next page starts. */
  after?: string | undefined;
  awaitedReplies: number;
}

/** The row of a run. It has no payloads, because every step rewrites it. */
export interface RunRow {
  state: RunState;
  createdAt: number;
  /** The earliest time at which the run may begin. */
  startAt: number;
  finishedAt?: number | undefined;
  /** When the run last became unfinished again, by a retry or to undo its steps. */
  resumedAt?: number | undefined;
  /** The optimistic lock. A worker's write requires the current value, and increments it. */
  revision: number;
  /** The revision at the start or the last restart. */
  historyId: number;
  /** Like `historyId`, but a retry changes it too. */
  epoch: number;
  generation: number;
  /** The version of the first worker of this history. It is unset until then. */
  firstVersion?: number | undefined;
  /** The namespace's name at the first claim, "~" and its id. It is unset in "global". */
  firstNamespace?: string | undefined;
  /** The highest version that has started or executed the run. */
  version: number;
  /** How often workers that are too old have received the run since it was last executed. */
  refusals?: number | undefined;
  /** How often a worker has taken the run since it last made progress. */
  claims: number;
  /** Whether rate limits have counted the run. */
  hasBegun?: boolean | undefined;
  retentionMs?: number | undefined;
  timeoutMs?: number | undefined;
  deadline?: number | undefined;
  /** When a finished run is deleted, or a child asks whether its parent has ended. */
  expiresAt?: number | undefined;
  meta?: Readonly<Record<string, string>> | undefined;
  priority?: number | undefined;
  isParsed?: boolean | undefined;
  key?: string | undefined;
  /** Whether the input was replaced. The next claim drops the key, so that the worker derives it. */
  isKeyOutdated?: true | undefined;
  runsPerKey?: number | undefined;
  /** "held" while the run counts toward `runsPerKey`; a number is its position in the queue. */
  slot?: "held" | number | undefined;
  /** Whether the run had begun when its workflow got a limit. It gets a slot even if none is free. */
  beganBeforeLimit?: boolean | undefined;
  /** Whether new runs wait until a worker has derived the key of this run. */
  isUncounted?: boolean | undefined;
  parent?: { topic: string; id: string; historyId?: number; retentionMs?: number } | undefined;
  /** Whether a finished child is kept because its parent may still be running. */
  isKeptForParent?: boolean | undefined;
  steps: number;
  /** The `sequence` of the step that ended last. */
  sequence: number;
  signals: number;
  unreadSignals?: number | undefined;
  /** The signals that wake the waiting run. */
  awaited?: readonly string[] | undefined;
  hasChildren?: boolean | undefined;
  hasUndo?: boolean | undefined;
  stop?: RunStop | undefined;
  /** After a retry without force: the `lastStep` of the failure, until a new step is stored. */
  mustReach?: string | undefined;
  undoError?: string | undefined;
  deadLetter?: { partition: number; offset: number } | undefined;
  /** The name of the step after which cancelling the children continues. */
  cancelChildrenAfter?: string | undefined;
  /** How often the run was retried while it had children. */
  retries?: number | undefined;
  resuming?: ChildResumption | undefined;
  /** Whether this failed run's parent was undone, so that a retry of it alone needs `force`. */
  isDisowned?: true | undefined;
  /** Set if the parent was retried while this run was being undone. It continues after the undo. */
  retryAfterUndo?: { readonly force: boolean } | undefined;
  forkOf?: string | undefined;
  /** The steps that a fork has yet to copy. */
  copying?: { epoch: number; from: number; to: number } | undefined;
  documentSignals?: number | undefined;
}

export function isRunUnfinished({ state }: { readonly state: RunState }): boolean {
  return state === "running" || state === "waiting";
}

/** Whether retry() can continue the finished run. */
export function isRunRetryable(run: Pick<RunRow, "state" | "stop">): boolean {
  return run.state === "failed" || (run.state === "cancelled" && run.stop?.isResumable === true);
}

/** Whether the run may still read a signal. */
export function acceptsSignals(run: Pick<RunRow, "state" | "stop">): boolean {
  if (run.stop?.state === "cancelled") return run.stop.isResumable === true;
  return run.state !== "completed";
}

/** Whether cancel() changes the run. Without `undo`, it also ends a run that is being undone. */
export function acceptsCancel(run: Pick<RunRow, "state" | "stop">, undo = true): boolean {
  if (!isRunUnfinished(run)) return isRunRetryable(run);
  return run.stop?.state !== "cancelled" || (!undo && run.stop.skipsUndo !== true);
}
