/** The interface of atomic(). It is implemented in jobs/atomic/. */
import type { BucketOperations, SearchOptions } from "../../documents/library/bucket-api.ts";
import type { AnyDocument, Filter } from "../../documents/library/document-types.ts";
import type { KeyOperations } from "../../keys/keys-api.ts";
import type { Value, ZMapScope } from "../../keys/zmap-api.ts";
import type { RemoteTransactionEvents, RemoteTransactionSeries } from "../async-transaction-api.ts";
import type { AddOptions, BatchOptions, Handle, Job, JobCall } from "../jobs-api.ts";
import type { TransactOptions } from "../run-transaction.ts";
import type {
  CancelOptions,
  SignalArguments,
  SignalSchemas,
  StartOptions,
  Workflow,
  WorkflowRef,
} from "../workflows-api.ts";

declare const resultType: unique symbol;

/** Describes a call of atomic(). Return it in the function's array; it cannot be awaited. */
export interface AtomicCall<Result = unknown> {
  readonly [resultType]: Result;
}

/** What expect() compares a result with: some fields of an object, or else the whole result. */
export type Expected<Result> = Result extends Uint8Array
  ? Value
  : Result extends bigint
    ? bigint | number
    : Result extends readonly (infer Item)[]
      ? readonly Expected<Item>[]
      : Result extends Date
        ? Date
        : Result extends object
          ? { readonly [Name in keyof Result]?: Expected<Result[Name]> }
          : Result;

/** A call on documents, keys or an ordered map, whose result can decide the transaction. */
export interface CheckableCall<Result> extends AtomicCall<Result> {
  /**
   * Fails the transaction with EXPECTATION_FAILED unless the result is as expected. For an object,
   * only the given fields are compared.
   */
  expect(expected: Expected<Result>): this;
}

/** Turns the functions of a synchronous interface into those that describe their calls. */
export type Described<Api> = {
  readonly [Name in keyof Api]: Api[Name] extends (...args: infer Args) => infer Result
    ? (...args: Args) => CheckableCall<Result>
    : Described<Api[Name]>;
};

/** Like Described, for an interface whose calls take effect at commit. */
export type DescribedChanges<Api> = {
  readonly [Name in keyof Api]: Api[Name] extends (...args: infer Args) => unknown
    ? (...args: Args) => AtomicCall<void>
    : never;
};

/** A bucket in atomic(). It has no cursors. */
export interface AtomicBucket<T extends object> extends Described<BucketOperations<T>> {
  /** Returns the distinct values of a field. */
  distinct<Item = unknown>(
    field: string,
    filter?: Filter<T>,
    options?: SearchOptions,
  ): CheckableCall<Item[]>;
}

/** Jobs in atomic(). */
export interface AtomicJobs {
  /** Like JobsApi.add(). */
  add<In, Out, Given = never>(
    job: Job<In, Out, Given>,
    data: NoInfer<In | Given>,
    options?: AddOptions,
  ): AtomicCall<Handle<Out>>;
  /** Like JobsApi.batch(). */
  batch<Out>(
    id: string,
    children: readonly JobCall[],
    options: BatchOptions<Out>,
  ): AtomicCall<Handle<Out>>;
}

/** Workflows in atomic(). */
export interface AtomicWorkflows {
  /** Like WorkflowsApi.start(). */
  start<In, Out, Given = never>(
    workflow: Workflow<In, Out, Given>,
    id: string,
    input: NoInfer<In | Given>,
    options?: StartOptions,
  ): AtomicCall<Handle<Out>>;
  /** Like WorkflowsApi.signal(). */
  signal<Signals extends SignalSchemas, Name extends keyof Signals & string>(
    ...args: SignalArguments<Signals, Name>
  ): AtomicCall<boolean>;
  /** Like WorkflowsApi.cancel(). */
  cancel(workflow: WorkflowRef, id: string, options?: CancelOptions): AtomicCall<boolean>;
}

/** The `tx` of atomic(). Its functions describe calls, which run after the function has returned. */
export interface AtomicTransaction {
  /** The events of the default namespace. */
  readonly events: DescribedChanges<RemoteTransactionEvents>;
  /** The events of a namespace. */
  eventsIn(namespace: string): DescribedChanges<RemoteTransactionEvents>;
  /** The typed jobs of the default namespace. */
  readonly jobs: AtomicJobs;
  /** The typed jobs of a namespace. */
  jobsIn(namespace: string): AtomicJobs;
  /** The workflows of the default namespace. */
  readonly workflows: AtomicWorkflows;
  /** The workflows of a namespace. */
  workflowsIn(namespace: string): AtomicWorkflows;
  /** The keys of a namespace. */
  keys(namespace?: string): Described<KeyOperations>;
  /** The ordered map of a namespace. */
  zmap(namespace?: string): Described<ZMapScope>;
  /** A bucket of documents in a namespace. */
  bucket<T extends object = AnyDocument>(name: string, namespace?: string): AtomicBucket<T>;
  /** The time series database with this name. */
  series(database: string): DescribedChanges<RemoteTransactionSeries>;
  /** Returns the same transaction, with this namespace as its default. */
  namespace(name: string): AtomicTransaction;
}

/** The results of a list of calls, in its order. */
export type AtomicResults<Calls extends readonly AtomicCall[]> = {
  -readonly [At in keyof Calls]: Calls[At] extends AtomicCall<infer Result> ? Result : never;
};

/** Options of atomic(). By default it makes up to 100 attempts. */
export type AtomicOptions = Omit<TransactOptions, "exclusive">;
