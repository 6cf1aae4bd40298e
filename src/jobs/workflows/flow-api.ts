/** The public types of the `flow` argument that a workflow's function receives. */
import type { Retry } from "../../engine/events/results-api.ts";
import type { RemoteTransaction } from "../../engine/library/async-transaction-api.ts";
import type { Run } from "../../engine/library/jobs-api.ts";
import type { Workflow } from "../../engine/library/workflows-api.ts";

/** One attempt of a step. */
export interface StepRun extends Omit<Run, "event" | "children"> {
  /**
   * An idempotency key for other services. It is the same in every attempt of this step of this
   * run.
   */
  readonly key: string;
}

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
export interface Flow {
  /** The id of the run. */
  readonly id: string;
  /** Runs a function at least once. Rejects with a StepError after its last attempt. */
  step<T>(name: string, run: (run: StepRun) => T | Promise<T>, retry?: Retry): Promise<T>;
  /** Runs a transaction that also stores the step, so its writes happen exactly once. */
  transact<T>(name: string, run: (tx: RemoteTransaction) => Promise<T>, retry?: Retry): Promise<T>;
  /** Waits for a number of ms, or until a date. */
  sleep(name: string, ms: number | Date): Promise<void>;
  /** Returns the data of the oldest unread signal with this name; undefined after the timeout. */
  waitFor<T>(signal: string, options?: WaitOptions): Promise<T | undefined>;
  /** Runs another workflow and returns its result. That workflow needs a worker of its own. */
  child<In, Out>(name: string, workflow: Workflow<In, Out>, input: NoInfer<In>): Promise<Out>;
}
