/** The interface of workflows: `db.workflows` and `tx.workflows`. It is implemented in jobs/. */
import type { EventWorker } from "../events/events-api.ts";
import type { Page } from "../events/page.ts";
import type { RateLimit } from "../../models/events/groups/group-limits.ts";
import type { Retry } from "../events/results-api.ts";
import type {
  CallOptions,
  Handle,
  JobCall,
  JobWorkOptions,
  Json,
  SchemaWithInput,
  StandardSchema,
} from "./jobs-api.ts";

/** The options that all steps of a workflow can share. */
export interface StepDefaults extends Retry {
  /** The time limit of each attempt. After it, the attempt's `signal` is aborted and it fails. */
  readonly timeoutMs?: number;
  /** Keeps Date, Map, Set, bigint and bytes in the result, instead of storing it as JSON. */
  readonly keepTypes?: boolean;
}

/** Limits on the runs that have the same key. */
export interface WorkflowKeyLimits {
  /** The maximum number of runs that workers execute at once. */
  readonly concurrency?: number;
  /** The maximum number of runs that have begun and not ended, including waiting ones. */
  readonly runs?: number;
  /** How many runs may begin per period. */
  readonly rate?: RateLimit;
}

/** The schemas of a workflow's signals, by name. */
export type SignalSchemas = Readonly<Record<string, StandardSchema<unknown>>>;

/** The output type of a schema. */
export type SchemaOutput<Schema> = Schema extends StandardSchema<infer Value> ? Value : unknown;

/** The values that may be passed to a schema. */
export type SchemaInput<Schema> =
  | SchemaOutput<Schema>
  | (Schema extends { "~standard": { types?: { input: infer Given } | undefined } }
      ? Given
      : never);

/** Options of defineWorkflow(). */
export interface WorkflowOptions<In, Given = never, Signals extends SignalSchemas = SignalSchemas> {
  /** Validates the input once per run. The function receives the schema's output. */
  readonly schema?: (StandardSchema<In> & SchemaWithInput<Given>) | undefined;
  /** Validates and types the data of signals. */
  readonly signals?: Signals | undefined;
  /** How long the history of a run is kept after its end. Default: 7 days. */
  readonly retentionMs?: number | undefined;
  /** A worker never executes a run that a higher version has started or executed. Default 0. */
  readonly version?: number | undefined;
  /** Cancels a run this long after it was due to start. */
  readonly timeoutMs?: number | undefined;
  /** The default options of steps. */
  readonly step?: StepDefaults | undefined;
  /** Keeps Date, Map, Set, bigint and bytes in the input, the signals and all results. */
  readonly keepTypes?: boolean | undefined;
  /** Returns the key of a run, for `perKey`. */
  key?(input: NoInfer<In>): string;
  readonly perKey?: WorkflowKeyLimits | undefined;
}

/** A workflow, as defineWorkflow() returns it. `Given` is the input type of its schema. */
export interface Workflow<
  In,
  Out = void,
  Given = never,
  Signals extends SignalSchemas = SignalSchemas,
> extends WorkflowOptions<In, Given, Signals> {
  readonly name: string;
  /** The workflow's function, which only a worker calls. */
  run(flow: never, input: In): Promise<Out>;
  /** Describes one run for jobs.batch(). The batch counts it when the run ends. */
  call(input: In | Given, options?: Omit<CallOptions, "retry">): JobCall<Out>;
}

/** Options of start(). The tags and the priority apply each time the run continues. */
export type StartOptions = Omit<CallOptions, "id" | "retry">;

/** Options of signal(). */
export interface SignalOptions {
  /** A signal whose id the run has already received adds nothing. */
  readonly id?: string | undefined;
}

/** Options of cancel(). */
export interface CancelOptions {
  /** Whether the undo functions of finished steps run. Default true. */
  readonly undo?: boolean | undefined;
}

/** Options of retry(). */
export interface RetryOptions {
  /** Retries the run even if its function ran steps after the failure. */
  readonly force?: boolean | undefined;
}

/** Options of fork(). */
export interface ForkOptions {
  /** The id of the new run. */
  readonly id: string;
  /** The first step that runs again. Default: all steps do. */
  readonly from?: string | undefined;
}

/** A workflow, or its name. */
export type WorkflowRef = string | { readonly name: string };

/** The state of a run. `running` includes a run that is waiting for a worker. */
export type WorkflowState = "running" | "waiting" | "completed" | "failed" | "cancelled";

/** A step in the history of a run. Times are Unix ms. */
export interface WorkflowStep {
  readonly name: string;
  readonly kind: "step" | "transact" | "sleep" | "signal" | "child" | "job" | "undo";
  readonly state: "running" | "waiting" | "done" | "failed";
  readonly startedAt: number;
  readonly finishedAt?: number;
  /** The number of failed attempts. */
  readonly failures: number;
  /** The last five failed attempts. */
  readonly attempts?: readonly { attempt: number; at: number; error: string }[];
  /** The end of a sleep, the timeout of a wait, or the time of the next attempt. */
  readonly until?: number;
  /** The name of the signal that the step waits for, or has received. */
  readonly signal?: string;
  /** The signals of a select(). */
  readonly signals?: readonly string[];
  readonly job?: { readonly topic: string; readonly id: string };
  /** For an undo step: the name of the step that it undoes. */
  readonly undoes?: string;
  /** Set once the step's undo function has succeeded. */
  readonly undone?: true;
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
  /** The highest version that has started or executed the run, unless that is 0. */
  readonly version?: number;
  readonly meta?: Readonly<Record<string, string>>;
  readonly priority?: number;
  readonly key?: string;
  /** Set while only workers that are too old receive the run. */
  readonly blocked?: true;
  /** While steps are being undone: the state in which the run will end. */
  readonly undoing?: "failed" | "cancelled";
  /** Set if retry() needs `force`. */
  readonly needsForce?: true;
}

/** A run of a workflow with its history. */
export interface WorkflowRun extends WorkflowRunSummary {
  readonly input: Json;
  readonly result?: Json;
  readonly stack?: string;
  readonly parent?: { readonly workflow: string; readonly id: string };
  /** The due time of a delayed run. */
  readonly startAt?: number;
  readonly restarts?: number;
  /** The id of the run from which this one was forked. */
  readonly forkOf?: string;
  /** The names of the run's output streams. */
  readonly streams?: readonly string[];
  readonly steps: readonly WorkflowStep[];
  readonly signals: readonly { readonly name: string; readonly data: Json; readonly at: number }[];
}

/** Which runs to list. */
export interface WorkflowRunQuery {
  readonly state?: WorkflowState | undefined;
  /** Only runs that have all of these tags. */
  readonly meta?: CallOptions["meta"];
  readonly version?: number | undefined;
  readonly blocked?: boolean | undefined;
  /** Only runs that were created at this time or later. */
  readonly since?: Date | number | undefined;
  /** Only runs that were created before this time. */
  readonly until?: Date | number | undefined;
  /** Default: "id". "newest" uses the indexes of states, times and tags. */
  readonly order?: "id" | "newest" | undefined;
  /** Maximum number of items, 1 to 10,000. Default 100. */
  readonly limit?: number | undefined;
  /** Continue after the page that returned this token. */
  readonly after?: string | undefined;
}

/** The arguments of signal(). */
export type SignalArguments<
  Signals extends SignalSchemas = SignalSchemas,
  Name extends string = string,
> = [
  workflow: string | { readonly name: string; readonly signals?: Signals | undefined },
  id: string,
  name: Name,
  data?: NoInfer<SchemaInput<Signals[Name]>>,
  options?: SignalOptions,
];

/** Workflows in a synchronous transaction. Use their handles after the commit. */
export interface WorkflowsScope {
  /** Like WorkflowsApi.start(), but atomic with the transaction. */
  start<In, Out, Given = never>(
    workflow: Workflow<In, Out, Given>,
    id: string,
    input: NoInfer<In | Given>,
    options?: StartOptions,
  ): Handle<Out>;
  /** Like WorkflowsApi.signal(), but atomic with the transaction. */
  signal<Signals extends SignalSchemas, Name extends keyof Signals & string>(
    ...args: SignalArguments<Signals, Name>
  ): boolean;
  /** Like WorkflowsApi.cancel(), but atomic with the transaction. */
  cancel(workflow: WorkflowRef, id: string, options?: CancelOptions): boolean;
}

/** Workflows in an async transaction. Use their handles after the commit. */
export interface TransactionWorkflows {
  /** Starts a run, unless there is one with this id. */
  start<In, Out, Given = never>(
    workflow: Workflow<In, Out, Given>,
    id: string,
    input: NoInfer<In | Given>,
    options?: StartOptions,
  ): Promise<Handle<Out>>;
  /**
   * Stores a signal until the run waits for it. Returns false if the run is completed or cancelled.
   * NOT_FOUND for an unknown run.
   */
  signal<Signals extends SignalSchemas, Name extends keyof Signals & string>(
    ...args: SignalArguments<Signals, Name>
  ): Promise<boolean>;
  /** Cancels a run and its children. Returns false if it is unknown, completed or cancelled. */
  cancel(workflow: WorkflowRef, id: string, options?: CancelOptions): Promise<boolean>;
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
  retry(workflow: WorkflowRef, id: string, options?: RetryOptions): Promise<boolean>;
  /** Starts a new run with the input and the first steps of a run, unless the new id exists. */
  fork<In, Out>(
    workflow: Workflow<In, Out> | WorkflowRef,
    id: string,
    options: ForkOptions,
  ): Promise<Handle<Out>>;
  /** Returns a run with its history; undefined if it is unknown or has expired. */
  get(workflow: WorkflowRef, id: string): Promise<WorkflowRun | undefined>;
  /** Lists the runs of a workflow. */
  list(workflow: WorkflowRef, query?: WorkflowRunQuery): Promise<Page<WorkflowRunSummary>>;
}
