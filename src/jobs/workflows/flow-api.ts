/** The public types of the `flow` argument that a workflow's function receives. */
import type { RemoteTransaction } from "../../engine/library/async-transaction-api.ts";
import type { AtomicCall, AtomicTransaction } from "../../engine/library/atomic/atomic-api.ts";
import type { CallOptions, Handle, Job, Run } from "../../engine/library/jobs-api.ts";
import type {
  SchemaOutput,
  SignalSchemas,
  StepDefaults,
  Workflow,
} from "../../engine/library/workflows-api.ts";

/** One attempt of a step. */
export interface StepRun extends Omit<Run, "event" | "children"> {
  /**
   * An idempotency key for other services. It is the same in every attempt of this step of this
   * run, and changes after the step was undone or the run restarted.
   */
  readonly key: string;
}

/** Options of step(), and of transact() with the transaction as `Context`. */
export interface StepOptions<T, Context = StepRun> extends StepDefaults {
  /** Reverses the finished step if the run fails, times out or is cancelled. */
  readonly undo?: (result: T, context: Context) => unknown;
}

/** The results of flow.atomic(). They are stored, so a handle is reduced to its id. */
export type AtomicStepResults<Calls extends readonly AtomicCall[]> = {
  -readonly [At in keyof Calls]: Calls[At] extends AtomicCall<infer Result>
    ? Result extends Handle<unknown>
      ? Pick<Result, "id">
      : Result
    : never;
};

/** What select() waits for. */
export interface SelectOptions<Name extends string = string> {
  readonly signals: readonly Name[];
  readonly timeoutMs?: number;
  /** The end of the wait. With `timeoutMs`, the earlier one counts. */
  readonly until?: Date;
}

/** The names of the signals that have schemas. */
export type SignalName<Signals> = string extends keyof Signals ? never : keyof Signals & string;

/** Options of waitFor(). */
export interface WaitOptions {
  /** How long to wait for the signal. Default: no timeout. */
  readonly timeoutMs?: number;
  /**
   * The step's name, needed to wait for the same signal more than once. Default: the signal's name.
   */
  readonly name?: string;
}

/**
 * The steps of a run. The workflow's function is called again each time the run continues, and
 * finished steps then return their stored results. Each step needs a name that is unique in the
 * run. Steps that are not awaited one by one run in parallel.
 */
export interface Flow<Signals extends SignalSchemas = SignalSchemas> {
  /** The id of the run. */
  readonly id: string;
  /** The name of the run's namespace. */
  readonly namespace: string;
  /** The version of the workflow with which the run began, or last restarted. */
  readonly version: number;
  /** Runs a function at least once. Rejects with a StepError after its last attempt. */
  step<T>(
    name: string,
    run: (run: StepRun) => T | Promise<T>,
    options?: StepOptions<NoInfer<T>>,
  ): Promise<T>;
  /** Runs a transaction that also stores the step, so its writes happen exactly once. */
  transact<T>(
    name: string,
    run: (tx: RemoteTransaction) => Promise<T>,
    options?: StepOptions<NoInfer<T>, RemoteTransaction>,
  ): Promise<T>;
  /**
   * Like transact(), with the calls of db.atomic(), so the step takes one request. The default
   * namespace of `tx` is that of the run, also in `undo`.
   */
  atomic<const Calls extends readonly AtomicCall[]>(
    name: string,
    describe: (tx: AtomicTransaction) => Calls,
    options?: StepOptions<NoInfer<AtomicStepResults<Calls>>, RemoteTransaction>,
  ): Promise<AtomicStepResults<Calls>>;
  /** Waits for a number of ms, or until a date. */
  sleep(name: string, ms: number | Date): Promise<void>;
  /** Waits for a signal that has a schema, and returns the schema's output. */
  waitFor<Name extends SignalName<Signals>, Data extends SchemaOutput<Signals[Name]>>(
    signal: Name,
    options?: WaitOptions,
  ): Promise<NoInfer<Data> | undefined>;
  /** Returns the data of the oldest unread signal with this name; undefined after the timeout. */
  waitFor<T>(signal: string, options?: WaitOptions): Promise<T | undefined>;
  /** Waits for one of several signals that have schemas. */
  select<
    Name extends SignalName<Signals>,
    Chosen extends { [Each in Name]: { signal: Each; data: SchemaOutput<Signals[Each]> } }[Name],
  >(
    name: string,
    of: SelectOptions<Name>,
  ): Promise<NoInfer<Chosen> | undefined>;
  /** Takes the oldest unread of several signals, and no other; undefined after the timeout. */
  select<T>(name: string, of: SelectOptions): Promise<{ signal: string; data: T } | undefined>;
  /** Adds a job and returns its result. Rejects with a StepError if it fails or is cancelled. */
  job<In, Out, Given = never>(
    name: string,
    job: Job<In, Out, Given>,
    data: NoInfer<In | Given>,
    options?: CallOptions,
  ): Promise<Out>;
  /** Runs the function again with a new input and an empty history. Unread signals stay. */
  restart(input: unknown): Promise<never>;
  /** Runs another workflow and returns its result. That workflow needs a worker of its own. */
  child<In, Out, Given = never>(
    name: string,
    workflow: Workflow<In, Out, Given>,
    input: NoInfer<In | Given>,
  ): Promise<Out>;
}
