/**
 * The requests that change workflow runs, and their replies. They are plain data, so that they can
 * be sent to a server, deferred to a commit, and stored in a prepared transaction. Users' values
 * are JSON text, and times are Unix ms.
 */
import type { RunSettings, RunStop, StepFailure, StepRow, StoredSignal } from "./run-types.ts";

/** Identifies a run. `topic` is "workflow." followed by the workflow's name. */
export interface RunAddress {
  readonly topic: string;
  readonly id: string;
}

/** The due time, priority and tags of a new run or job. */
export interface RunScheduling {
  readonly at?: number | undefined;
  readonly in?: number | undefined;
  readonly priority?: number | undefined;
  readonly meta?: Readonly<Record<string, string>> | undefined;
}

/** The input of a run. */
export interface RunInput {
  readonly input: string;
  /** Whether `input` is the output of the workflow's schema, which then must not run again. */
  readonly isParsed?: boolean | undefined;
  /** The run's key for `perKey` limits. */
  readonly key?: string | undefined;
}

/** Starts a run, unless one with this id exists. */
export interface StartRunRequest extends RunTarget, RunScheduling, RunInput, RunSettings {
  /** The trace context of the first event. Default: the caller's. */
  readonly trace?: { readonly traceparent: string; readonly tracestate?: string } | undefined;
}

/** Identifies a run, which so far may be only the plain event that starts it. */
export interface RunTarget extends RunAddress {
  /**
   * Fails with EXPECTATION_FAILED if the request may concern a run that 0.2.0 keeps in a document.
   * It has no effect in a transaction.
   */
  readonly unlessDocument?: boolean | undefined;
}

/** Stores a signal for a run. */
export interface SignalRunRequest extends RunTarget {
  readonly name: string;
  readonly data: string;
  /** A signal with a known id is not stored again. */
  readonly signalId?: string | undefined;
}

/** Cancels a run and its children. */
export interface CancelRunRequest extends RunTarget {
  /** Whether the undo functions run. Default true. */
  readonly undo?: boolean | undefined;
}

/** Continues a failed run. */
export interface RetryRunRequest extends RunTarget {
  readonly force?: boolean | undefined;
}

/** Starts the run `newId` with the input of a run, and its steps before the step `from`. */
export interface ForkRunRequest extends RunTarget {
  readonly newId: string;
  /** The lowest version that may execute the new run. */
  readonly version?: number | undefined;
  readonly from?: string | undefined;
}

/** Announces the settings of a worker that is starting. They also apply to existing runs. */
export interface DeployWorkflowRequest extends Pick<RunSettings, "version" | "runsPerKey"> {
  readonly topic: string;
  /** The request is about no single run. */
  readonly id?: undefined;
}

/** Identifies the delivery of a run's event. Without `id`, the delivery must be in progress. */
export interface RunDelivery {
  readonly topic: string;
  readonly deliveryId: string;
  readonly id?: string | undefined;
}

/** Takes a run for execution, so that writes by its earlier workers fail. */
export interface ClaimRunRequest extends RunDelivery, RunSettings {
  /** The number of steps that the worker already has. */
  readonly after?: number | undefined;
  /** If given, `after` counts only while the run has this epoch. */
  readonly epoch?: number | undefined;
  /**
   * The caller has checked that 0.2.0 has stored no document for this id. A plain event then starts
   * a run. Otherwise the reply for an event without a run is "unknown".
   */
  readonly hasNoDocument?: boolean | undefined;
  /** The worker cannot update documents, so it leaves the runs imported from 0.2.0 to others. */
  readonly skipsImported?: boolean | undefined;
  /** The current name of the namespace, unless it is "global". */
  readonly namespaceName?: string | undefined;
}

/** The state that a worker needs to execute a run. */
export interface ClaimedRun {
  readonly status: "claimed";
  readonly id: string;
  readonly now: number;
  readonly revision: number;
  /** Changes whenever finished steps are removed or reopened. */
  readonly epoch: number;
  /** The number of restarts. */
  readonly generation: number;
  /** The namespace's name at the run's first claim, "~" and its id. It begins the idempotency keys. */
  readonly firstNamespace?: string | undefined;
  /** The version with which this history began. */
  readonly version: number;
  /** Omitted if the request's epoch is current. */
  readonly input?: string | undefined;
  readonly isParsed?: boolean | undefined;
  readonly key?: string | undefined;
  /** The first page of the steps after `after`. listRunSteps() returns the others. */
  readonly steps: readonly StepRow[];
  readonly stepCount: number;
  /** Set if the worker must undo the run's steps instead of continuing. */
  readonly stop?: RunStop | undefined;
  /** The step that a retried run must request before any new one: see RunFailure.lastStep. */
  readonly mustReach?: string | undefined;
  /** For a run that 0.2.0 started: how many signals of its document the run has received. */
  readonly documentSignals?: number | undefined;
}

/** With "settled", the server has ended the delivery, and there is nothing to execute. */
export type ClaimRunReply =
  | ClaimedRun
  | { readonly status: "settled" | "unknown"; readonly id?: string };

/** The new state of a step that has not ended. */
export interface StepChange extends Pick<
  StepRow,
  "name" | "kind" | "state" | "until" | "signals" | "result" | "hasUndo" | "undoes"
> {
  readonly startedAt?: number | undefined;
  /** The error of the attempt that has just ended. */
  readonly failure?: StepFailure | undefined;
  /** Whether `failure` is an outage or a limit, which does not count as an attempt. */
  readonly isPostponed?: boolean | undefined;
  /** The child run or job to start, or to retry if the step has started it before. */
  readonly start?: StepStartRequest | undefined;
}

/** Starts the child run or the job of a step. */
export interface StepStartRequest extends StartRunRequest {
  /** If a job with this id exists, the step waits for that job instead of replacing it. */
  readonly hasOwnId?: boolean | undefined;
  /** If a job with this id exists, the step fails. The worker then needs no access to that job. */
  readonly isNewOnly?: boolean | undefined;
}

/** Why a workflow's function has failed. */
export interface RunFailure {
  readonly error: string;
  readonly stack?: string | undefined;
  /** The failed steps that a retry repeats. Default: the last step, if it has failed. */
  readonly retrySteps?: readonly string[] | undefined;
  /** Whether steps ran after the failure, so that they may have compensated for earlier ones. */
  readonly needsForce?: boolean | undefined;
  /**
   * The last step before an error that came from no step. If corrected code skips it in a retry, it
   * was probably in a catch block, and the retry needs force.
   */
  readonly lastStep?: string | undefined;
}

/** Stores a worker's progress. At most one of `wait`, `end` and `restart` may be given. */
export interface SaveRunRequest extends RunDelivery {
  /** The revision of the worker's last reply. Any other value is refused with NOT_FOUND. */
  readonly revision: number;
  readonly prepared?: RunInput | undefined;
  readonly steps?: readonly StepChange[] | undefined;
  /**
   * The sleeps and signal waits that the function is waiting for. If given, the server ends those
   * that are due, and the steps whose children or jobs have ended.
   */
  readonly waits?: readonly string[] | undefined;
  readonly failure?: RunFailure | undefined;
  /** Confirms that the worker knows of the run's `stop`. */
  readonly isUndoing?: boolean | undefined;
  /** Suspends the run, unless a wait has ended. `at` is the time of the next attempt of a step. */
  readonly wait?: { readonly at?: number | undefined } | undefined;
  /** Ends the run. `undoError` says which steps could not be undone. */
  readonly end?:
    | { readonly result?: string | undefined; readonly undoError?: string | undefined }
    | undefined;
  readonly restart?: RunInput | undefined;
  /** With `restart`: waits whose results the function has not seen. Their signals become unread. */
  readonly unreceived?: readonly string[] | undefined;
  /** The signals that 0.2.0 has added to the run's document since the last save. */
  readonly documentSignals?: readonly StoredSignal[] | undefined;
}

/** The reply to a SaveRunRequest. */
export interface SaveRunReply {
  readonly now: number;
  readonly revision: number;
  /** Whether the server has ended the delivery. If not, the worker continues. */
  readonly isSettled: boolean;
  /** The waits that have ended, in that order. */
  readonly ended: readonly StepRow[];
  readonly stop?: RunStop | undefined;
}

/** Stores a run that 0.2.0 has kept in a document. */
export interface ImportRunRequest extends RunAddress, RunScheduling {
  readonly input: string;
  readonly createdAt: number;
  readonly retentionMs: number;
  readonly parent?: RunAddress | undefined;
  readonly steps: readonly StepRow[];
  readonly signals: readonly (StoredSignal & { readonly isRead: boolean })[];
  readonly mustReach?: string | undefined;
  readonly version?: number | undefined;
  /** Whether the run is new, and has no document of its own. */
  readonly isFork?: boolean | undefined;
}

/** Appends chunks to an output stream of the job or run that the delivery belongs to. */
export interface WriteOutputRequest extends RunDelivery {
  readonly stream?: string | undefined;
  readonly chunks: readonly string[];
  readonly step?: string | undefined;
  readonly attempt?: number | undefined;
  /** Identifies the attempt. Default: the delivery's id. */
  readonly writer?: string | undefined;
  /** Numbers the requests of a writer from 1, so that a repeated request adds nothing. */
  readonly sequence?: number | undefined;
}

/** The operations that change runs. A boolean says whether the request was accepted. */
export interface RunWrites {
  startRun(request: StartRunRequest): boolean;
  signalRun(request: SignalRunRequest): boolean;
  cancelRun(request: CancelRunRequest): boolean;
  retryRun(request: RetryRunRequest): boolean;
  forkRun(request: ForkRunRequest): boolean;
  importRun(request: ImportRunRequest): boolean;
  deployWorkflow(request: DeployWorkflowRequest): boolean;
  claimRun(request: ClaimRunRequest): ClaimRunReply;
  saveRun(request: SaveRunRequest): SaveRunReply;
  writeOutput(request: WriteOutputRequest): boolean;
}

/** The reply of any operation that changes runs. @hidden */
export type RunReply = ReturnType<RunWrites[keyof RunWrites]>;

/** A call of one of RunWrites. @hidden */
export type RunCommand = {
  [Name in keyof RunWrites]: {
    readonly operation: Name;
    readonly request: Parameters<RunWrites[Name]>[0];
    /** The reply that the caller has already acted on. Another reply is a CONFLICT. */
    readonly expected?: boolean | undefined;
    /** Makes an async transaction return the reply of a signal or cancel, and expect it. */
    readonly wantsReply?: boolean | undefined;
    /**
     * Turns a signal into a check, which changes nothing and precedes the other commands of its
     * transaction. The reply says whether the run's status has this digest.
     */
    readonly seenStatus?: string | undefined;
    /** Whether the caller cannot see the reply. saveRun() then ends no waits. */
    readonly isDeferred?: boolean | undefined;
  };
}[keyof RunWrites];
