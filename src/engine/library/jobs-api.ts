/** The interface of typed jobs: `db.jobs` and `tx.jobs`. It is implemented in jobs/. */
import type { Retry } from "../../models/events/messages/retry-policy.ts";
import type { BatchChild, BatchState } from "../../models/events/results/batch-rows.ts";
import type { FailurePolicy } from "../../models/events/topics/topic.ts";
import type { EventDelivery, EventWorker, WorkOptions } from "../events/events-api.ts";
import type { PublishOptions } from "../events/publish-api.ts";
import type { BatchInput } from "../events/results-api.ts";

/** A value that JSON can represent. */
export type Json =
  | null
  | boolean
  | number
  | string
  | readonly Json[]
  | { readonly [name: string]: Json | undefined };

/** A validator that implements Standard Schema, as those of Zod, Valibot and ArkType do. */
export interface StandardSchema<Value> {
  readonly "~standard": {
    readonly validate: (value: unknown) => SchemaResult<Value> | Promise<SchemaResult<Value>>;
  };
}

/** Lets TypeScript infer the type that a schema accepts. Every schema matches it. */
export interface SchemaWithInput<Given> {
  readonly "~standard": {
    readonly validate: unknown;
    readonly types?: { readonly input: Given } | object | undefined;
  };
}

/** The result of a validation. */
export type SchemaResult<Value> =
  | { readonly value: Value; readonly issues?: undefined }
  | { readonly issues: readonly SchemaIssue[] };

/** A reason why a value is invalid. */
export interface SchemaIssue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** Options of defineJob(). */
export interface JobOptions<In, Given = never> extends FailurePolicy {
  /** Validates the data when a job is added, and again before its handler runs. */
  readonly schema?: (StandardSchema<In> & SchemaWithInput<Given>) | undefined;
}

/** A type of job, as defineJob() returns it. `Given` is the input type of its schema. */
export interface Job<In, Out = void, Given = never> extends JobOptions<In, Given> {
  readonly topic: string;
  /** Describes one job for batch(). */
  call(data: In | Given, options?: CallOptions): JobCall<Out>;
}

/** Options of one job. */
export interface CallOptions {
  /** The job's id. Adding a job with a known id does nothing. Default: a random id. */
  readonly id?: string;
  /** The due time. Default: now. */
  readonly at?: Date | number;
  /** A delay in ms, instead of `at`. */
  readonly in?: number;
  /** Among due jobs, higher priorities run first. From -9 to 9, default 0. */
  readonly priority?: number;
  /** Tags, for group limits and for cancelling by tag. */
  readonly meta?: Readonly<Record<string, string | number | bigint>>;
  /** Overrides fields of the job type's policy. */
  readonly retry?: Retry;
}

/** Options of add(). */
export interface AddOptions extends CallOptions, Omit<PublishOptions, "allowDuplicate"> {}

/** A job that has not been added yet: see Job.call(). */
export interface JobCall<Out = unknown> {
  readonly job: Job<unknown, Out>;
  readonly data: unknown;
  readonly options: CallOptions;
}

/** Options of batch(). */
export interface BatchOptions<Out> extends Pick<BatchInput, "onFailure"> {
  /**
   * The join job, which runs once every child is done, dead or cancelled. Its default id is the
   * batch's.
   */
  readonly then: JobCall<Out>;
}

/** Options of stream(). */
export interface OutputStreamOptions {
  /** The name of the stream. Default: "default". */
  readonly name?: string | undefined;
  /** Continue after the chunk with this cursor. */
  readonly after?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** A value that a job or a step has written to a stream. */
export interface OutputChunk {
  readonly cursor: string;
  readonly step?: string;
  /** How often the run had restarted. A step with the same name is then another step. */
  readonly restarts?: number;
  /** A higher number means that the job or step began again, and replaces its earlier output. */
  readonly attempt: number;
  readonly chunk: Json;
}

/** Refers to a job or a workflow run. It holds no resources. */
export interface Handle<Out> {
  readonly id: string;
  /** Waits for the result, also across reconnects. Rejects with a JobError if there is none. */
  result(options?: { readonly signal?: AbortSignal | undefined }): Promise<Out>;
  /** Yields the latest progress report whenever there is a new one, until the job ends. */
  progress(options?: { readonly signal?: AbortSignal | undefined }): AsyncIterable<Json>;
  /** Yields everything that was and will be written to a stream, until the job or run ends. */
  stream(options?: OutputStreamOptions): AsyncIterable<OutputChunk>;
  /** Cancels the job. Returns false if it has already ended. */
  cancel(): Promise<boolean>;
}

/** A child of a batch, as seen by the batch's join job. */
export interface ChildResult extends Omit<BatchChild, "result"> {
  readonly result?: Json;
}

/** One attempt of a job. */
export interface Run {
  readonly id: string;
  /** The name of the worker's namespace. */
  readonly namespace: string;
  /** The attempt number, starting at 1. */
  readonly attempt: number;
  readonly isLastAttempt: boolean;
  /** Aborted when the job is cancelled or times out. */
  readonly signal: AbortSignal;
  /** The underlying event, for postpone() or an acknowledgement in a transaction. */
  readonly event: EventDelivery;
  /** Stores a progress report of up to 16 KiB. It is dropped if the database is unreachable. */
  progress(value: Json): Promise<void>;
  /** Appends up to 1 MiB to a durable stream. Writes keep their order, even if not awaited. */
  write(chunk: Json, stream?: string): Promise<void>;
  /**
   * Yields the batch's children in their original order if this is a join job, otherwise nothing.
   */
  children(): AsyncIterable<ChildResult>;
}

/** Options of a worker for jobs. */
export type JobWorkOptions = Omit<WorkOptions, "topic" | "storeResults">;

/** Options of workMany(). `concurrency` counts calls of the handler. */
export interface WorkManyOptions extends JobWorkOptions {
  /** The maximum number of jobs per handler call. */
  readonly size: number;
  /** How long a job may wait for others to fill its call. Default 0. */
  readonly waitMs?: number;
}

/**
 * One result per job, or an Error that fails only that job. Returning nothing completes all jobs.
 */
export type WorkManyResults<Out> = readonly (Out | Error)[] | void;

/** Jobs in a synchronous transaction. Use their handles after the commit. */
export interface JobsScope {
  /** Like JobsApi.add(), but atomic with the transaction. */
  add<In, Out, Given = never>(
    job: Job<In, Out, Given>,
    data: NoInfer<In | Given>,
    options?: AddOptions,
  ): Handle<Out>;
  /** Like JobsApi.batch(), but atomic with the transaction. */
  batch<Out>(id: string, children: readonly JobCall[], options: BatchOptions<Out>): Handle<Out>;
}

/** Jobs in an async transaction. Use their handles after the commit. */
export interface TransactionJobs {
  /** Adds a job. Its data is stored as JSON. */
  add<In, Out, Given = never>(
    job: Job<In, Out, Given>,
    data: NoInfer<In | Given>,
    options?: AddOptions,
  ): Promise<Handle<Out>>;
  /**
   * Adds up to 100,000 jobs and their join, all or none, and returns the handle of the join. Adds
   * nothing if a batch with this id exists.
   */
  batch<Out>(
    id: string,
    children: readonly JobCall[],
    options: BatchOptions<Out>,
  ): Promise<Handle<Out>>;
}

/** Adds typed jobs and runs their workers. */
export interface JobsApi extends TransactionJobs {
  /** Runs the handler for each due job. Its return value is stored with the acknowledgement. */
  work<In, Out>(
    job: Job<In, Out>,
    options: JobWorkOptions,
    handler: (data: In, run: Run) => NoInfer<Out> | Promise<NoInfer<Out>>,
  ): EventWorker;
  /** Runs the handler for several jobs at once. If it throws, all of them have failed. */
  workMany<In, Out>(
    job: Job<In, Out>,
    options: WorkManyOptions,
    handler: (
      jobs: readonly { readonly data: In; readonly run: Run }[],
    ) => WorkManyResults<Out> | Promise<WorkManyResults<Out>>,
  ): EventWorker;
  /** Returns the handle of a job that was added earlier, by any process. */
  handle<In, Out>(job: Job<In, Out>, id: string): Handle<Out>;
  /** Counts the children of a batch. NOT_FOUND if it is unknown or has expired. */
  batchState(id: string): Promise<BatchState>;
}
