/** The interface of workflows: `db.workflows` and `tx.workflows`. It is implemented in jobs/. */
import type { EventWorker } from "../events/events-api.ts";
import type { Page } from "../events/page.ts";
import type { Handle, JobWorkOptions, Json, StandardSchema } from "./jobs-api.ts";

/** Options of defineWorkflow(). */
export interface WorkflowOptions<In> {
  /** Validates the input when a run is started. */
  readonly schema?: StandardSchema<In> | undefined;
  /** How long the history of a run is kept after its end. Default: 7 days. */
  readonly retentionMs?: number | undefined;
}

/** A workflow, as defineWorkflow() returns it. */
export interface Workflow<In, Out = void> extends WorkflowOptions<In> {
  readonly name: string;
  /** The workflow's function, which only a worker calls. */
  run(flow: never, input: In): Promise<Out>;
}

/** A workflow, or its name. */
export type WorkflowRef = string | { readonly name: string };

/** The state of a run. `running` includes a run that is waiting for a worker. */
export type WorkflowState = "running" | "waiting" | "completed" | "failed" | "cancelled";

/** A step in the history of a run. Times are Unix ms. */
export interface WorkflowStep {
  readonly name: string;
  readonly kind: "step" | "transact" | "sleep" | "signal" | "child";
  readonly state: "running" | "waiting" | "done" | "failed";
  readonly startedAt: number;
  readonly finishedAt?: number;
  /** The number of failed attempts. */
  readonly failures: number;
  /** The end of a sleep, the timeout of a wait, or the time of the next attempt. */
  readonly until?: number;
  /** The name of the signal that the step waits for. */
  readonly signal?: string;
  readonly child?: { readonly workflow: string; readonly id: string };
  readonly result?: Json;
  readonly error?: string;
  readonly stack?: string;
}

/** A run of a workflow in a listing. */
export interface WorkflowRunSummary {
  readonly workflow: string;
  readonly id: string;
  readonly state: WorkflowState;
  readonly createdAt: number;
  readonly finishedAt?: number;
  readonly error?: string;
}

/** A run of a workflow with its history. */
export interface WorkflowRun extends WorkflowRunSummary {
  readonly input: Json;
  readonly result?: Json;
  readonly stack?: string;
  readonly parent?: { readonly workflow: string; readonly id: string };
  readonly steps: readonly WorkflowStep[];
  readonly signals: readonly { readonly name: string; readonly data: Json; readonly at: number }[];
}

/** Which runs to list. */
export interface WorkflowRunQuery {
  readonly state?: WorkflowState | undefined;
  /** Maximum number of items, 1 to 10,000. Default 100. */
  readonly limit?: number | undefined;
  /** Continue after the page that returned this token. */
  readonly after?: string | undefined;
}

/** The arguments of signal(). */
export type SignalArguments = [workflow: WorkflowRef, id: string, name: string, data?: unknown];

/** Workflows in a synchronous transaction. Use their handles after the commit. */
export interface WorkflowsScope {
  /** Like WorkflowsApi.start(), but atomic with the transaction. */
  start<In, Out>(workflow: Workflow<In, Out>, id: string, input: NoInfer<In>): Handle<Out>;
  /** Like WorkflowsApi.signal(), but atomic with the transaction. */
  signal(...args: SignalArguments): boolean;
  /** Like WorkflowsApi.cancel(), but atomic with the transaction. */
  cancel(workflow: WorkflowRef, id: string): boolean;
}

/** Workflows in an async transaction. Use their handles after the commit. */
export interface TransactionWorkflows {
  /** Starts a run, unless there is one with this id. The input is stored as JSON. */
  start<In, Out>(workflow: Workflow<In, Out>, id: string, input: NoInfer<In>): Promise<Handle<Out>>;
  /**
   * Stores a signal until the run waits for it. Returns false if the run is completed or cancelled.
   * NOT_FOUND for an unknown run.
   */
  signal(...args: SignalArguments): Promise<boolean>;
  /** Cancels a run and its children. Returns false if it is unknown or has already ended. */
  cancel(workflow: WorkflowRef, id: string): Promise<boolean>;
}

/** Starts, executes and inspects durable workflows. */
export interface WorkflowsApi extends TransactionWorkflows {
  /** Executes the runs of a workflow. A waiting run does not count toward `concurrency`. */
  work<In, Out>(
    workflow: Workflow<In, Out>,
    options?: Pick<JobWorkOptions, "concurrency" | "onFailure">,
  ): EventWorker;
  /** Returns the handle of a run that was started earlier, by any process. */
  handle<In, Out>(workflow: Workflow<In, Out>, id: string): Handle<Out>;
  /** Continues a failed run at the step that failed. Returns false if the run has not failed. */
  retry(workflow: WorkflowRef, id: string): Promise<boolean>;
  /** Returns a run with its history; undefined if it is unknown or has expired. */
  get(workflow: WorkflowRef, id: string): Promise<WorkflowRun | undefined>;
  /** Lists the runs of a workflow, ordered by id. */
  list(workflow: WorkflowRef, query?: WorkflowRunQuery): Promise<Page<WorkflowRunSummary>>;
}
