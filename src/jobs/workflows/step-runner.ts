/**
 * Executes the steps that a workflow's function is waiting for. The callbacks of flow.step() run in
 * the background. The history is written only by advance() and collect(), one write at a time.
 */
import { must } from "../../base/assert.ts";
import type { ErrorCode } from "../../base/errors.ts";
import { isCronosError } from "../../base/errors.ts";
import { isPermanentError } from "../../base/permanent-error.ts";
import type { EventDelivery } from "../../engine/events/events-api.ts";
import type { Retry } from "../../engine/events/results-api.ts";
import { computeBackoffMs } from "../../models/events/messages/retry-policy.ts";
import { RealRandom } from "../../ports/real-random.ts";
import { JobRunContext } from "../job-run-context.ts";
import type { JobStore, JobTransaction } from "../job-store.ts";
import { resultToJson } from "../json-values.ts";
import type { StepRequest } from "./flow.ts";
import { stepIdempotencyKey } from "./flow.ts";
import type { NewWorkflowRun } from "./run-changes.ts";
import { startChildRun } from "./run-changes.ts";
import type { RunHistory, StepOutcome } from "./run-history.ts";
import { RunOwnershipLostError } from "./run-history.ts";
import { toStoredErrorFields, RUN_RETENTION_MS_DEFAULT } from "./run-record.ts";

const ATTEMPTS_DEFAULT = 6;
const BACKOFF_MS_DEFAULT = 1000;
const CHILDREN_PER_TRANSACTION = 20;

const random = new RealRandom();

type PlanOf<Kind extends StepRequest["kind"]> = StepRequest & { readonly kind: Kind };

export interface StepRunnerDependencies {
  readonly store: JobStore;
  readonly history: RunHistory;
  readonly event: EventDelivery;
  now(): number;
  /** Called when a flow.step() callback has finished. */
  onChange(): void;
}

export class StepRunner {
  /** The unfinished steps that the function has requested, by index. */
  readonly #plans = new Map<number, StepRequest>();
  readonly #active = new Set<number>();
  /** One function per finished attempt, which records the attempt's outcome in the history. */
  readonly #ended: (() => void)[] = [];
  readonly #deps: StepRunnerDependencies;
  readonly #history: RunHistory;
  readonly #aborter = new AbortController();
  /** The name of the `transact` step whose function is running. */
  inTransaction: string | undefined;

  constructor(deps: StepRunnerDependencies) {
    this.#deps = deps;
    this.#history = deps.history;
  }

  get isActive(): boolean {
    return this.#active.size > 0;
  }

  /** Whether any step is waiting for a signal or a child run. */
  get awaitsSignalOrChild(): boolean {
    return [...this.#plans.values()].some(({ kind }) => kind === "signal" || kind === "child");
  }

  /** The earliest time at which a step can continue without a signal or a child, or Infinity. */
  get nextAt(): number {
    const waiting = [...this.#plans.keys()].filter((index) => !this.#active.has(index));
    return Math.min(...waiting.map((index) => this.#dueAt(index)));
  }

  /** Whether a step can end, because its signal or its child's outcome has been read. */
  get hasEndedWaits(): boolean {
    return this.#endedWaits(Number.NEGATIVE_INFINITY).length > 0;
  }

  add(index: number, plan: StepRequest): void {
    this.#plans.set(index, plan);
  }

  abort(reason: unknown): void {
    if (this.isActive) this.#aborter.abort(reason);
  }

  /** Stores the attempts that have ended. Returns false if there are none. */
  async collect(): Promise<boolean> {
    if (this.#ended.length === 0) return false;
    for (const record of this.#ended.splice(0)) record();
    await this.#history.save();
    return true;
  }

  /** Starts or ends the steps that are due. Returns whether the history has changed. */
  async advance(): Promise<boolean> {
    if (await this.#endWaits()) return true;
    for (const [index, plan] of this.#due("step")) void this.#attempt(index, plan);
    const children = this.#due("child").slice(0, CHILDREN_PER_TRANSACTION);
    const [transaction] = this.#due("transact");
    if (children.length > 0) await this.#startChildren(children);
    else if (transaction !== undefined) await this.#transact(...transaction);
    return children.length > 0 || transaction !== undefined;
  }

  #dueAt(index: number): number {
    const { state, until = Number.POSITIVE_INFINITY } = this.#history.at(index);
    return state === "running" ? 0 : until;
  }

  #due<Kind extends StepRequest["kind"]>(kind: Kind): [number, PlanOf<Kind>][] {
    const now = this.#deps.now();
    return [...this.#plans].filter((entry): entry is [number, PlanOf<Kind>] => {
      return entry[1].kind === kind && !this.#active.has(entry[0]) && this.#dueAt(entry[0]) <= now;
    });
  }

  async #endWaits(): Promise<boolean> {
    const now = this.#deps.now();
    const hasTimeout = this.#due("sleep").length + this.#due("signal").length > 0;
    // Read new signals before ending any timer, so that a timeout cannot beat a signal that arrived
    // in time.
    if (hasTimeout && this.awaitsSignalOrChild) await this.#history.refresh();
    const ended = this.#endedWaits(now);
    for (const { index, end } of ended) this.#end(index, () => end);
    if (ended.length > 0) await this.#history.save();
    return ended.length > 0;
  }

  /** Returns the waits that have ended, earliest first. This order decides a Promise.race(). */
  #endedWaits(now: number): { index: number; at: number; end: StepOutcome }[] {
    const { steps, signals, childEnds } = this.#history;
    const read = new Set(signals.length === 0 ? [] : steps.map(({ received }) => received));
    const ended: { index: number; at: number; end: StepOutcome }[] = [];
    for (const [index, { kind }] of this.#plans) {
      if (kind === "step" || kind === "transact") continue;
      const { signal, until = Number.POSITIVE_INFINITY } = this.#history.at(index);
      const received = signals.findIndex(({ name, at }, position) => {
        return name === signal && at <= until && !read.has(position);
      });
      const child = childEnds.get(index);
      if (received >= 0) {
        read.add(received);
        ended.push({ index, at: must(signals[received]).at, end: { received } });
      } else if (child !== undefined) {
        const { at, ...end } = child;
        ended.push({ index, at, end });
      } else if (until <= now) ended.push({ index, at: until, end: {} });
    }
    return ended.sort((a, b) => a.at - b.at || (a.end.received ?? 0) - (b.end.received ?? 0));
  }

  async #attempt(index: number, { name, run, retry }: PlanOf<"step">): Promise<void> {
    const { store, event, onChange } = this.#deps;
    const step = this.#history.at(index);
    const attempt = step.failures + 1;
    if (step.state === "waiting") this.#history.put(index, { ...step, state: "running" });
    this.#active.add(index);
    let record: () => void;
    try {
      const value = await run({
        id: event.id,
        key: stepIdempotencyKey(this.#history.run, name),
        attempt,
        isLastAttempt: attempt >= (retry.attempts ?? ATTEMPTS_DEFAULT),
        signal: this.#aborter.signal,
        progress: new JobRunContext(store, event, {}).progress,
      });
      record = () => this.#end(index, () => resultOf(name, value));
    } catch (error) {
      record = () => this.#fail(index, error, retry);
    }
    this.#ended.push(() => {
      this.#active.delete(index);
      record();
    });
    onChange();
  }

  async #transact(index: number, { name, run, retry }: PlanOf<"transact">): Promise<void> {
    const history = this.#history;
    const before = history.at(index);
    try {
      this.inTransaction = name;
      await this.#deps.store.transact(async (writer, tx) => {
        history.put(index, before);
        history.end(index, resultOf(name, await run(tx)), this.#deps.now());
        await history.write(writer);
      });
      history.committed();
      this.#plans.delete(index);
    } catch (error) {
      // An unreachable or full database does not count as a failure of the step.
      if (error instanceof RunOwnershipLostError || isOutage(error)) throw error;
      history.put(index, before);
      this.#fail(index, error, retry);
      await history.save();
    } finally {
      this.inTransaction = undefined;
    }
  }

  async #startChildren(children: readonly [number, PlanOf<"child">][]): Promise<void> {
    const { store, history } = this.#deps;
    for (const [index] of children) history.put(index, { ...history.at(index), state: "waiting" });
    const start = (tx: JobTransaction, child: NewWorkflowRun): Promise<void> => {
      const own = child.retentionMs ?? RUN_RETENTION_MS_DEFAULT;
      return startChildRun(tx, {
        ...child,
        retentionMs: Math.max(own, history.record.retentionMs),
      });
    };
    await store.transact(async (tx) => {
      await history.write(tx);
      await Promise.all(children.map(([, { child }]) => start(tx, child)));
    });
    history.committed();
  }

  #end(index: number, endOf: () => StepOutcome): void {
    try {
      this.#history.end(index, endOf(), this.#deps.now());
      this.#plans.delete(index);
    } catch (error) {
      this.#fail(index, error, { attempts: 1 });
    }
  }

  #fail(index: number, error: unknown, retry: Retry): void {
    const now = this.#deps.now();
    const step = this.#history.at(index);
    const failures = step.failures + 1;
    if (isPermanentError(error) || failures >= (retry.attempts ?? ATTEMPTS_DEFAULT)) {
      this.#history.put(index, { ...step, failures });
      this.#history.end(index, toStoredErrorFields(error), now);
      this.#plans.delete(index);
      return;
    }
    const until =
      now + computeBackoffMs(retry, { failures, defaultMs: BACKOFF_MS_DEFAULT }, random);
    this.#history.put(index, {
      ...step,
      ...toStoredErrorFields(error),
      state: "waiting",
      failures,
      until,
    });
  }
}

function resultOf(name: string, value: unknown): StepOutcome {
  const result = resultToJson(`Result of step "${name}"`, value);
  return result === undefined ? {} : { result };
}

const outages = new Set<ErrorCode>(["UNAVAILABLE", "DISK_FULL", "READ_ONLY", "FENCED"]);

function isOutage(error: unknown): boolean {
  return isCronosError(error) && outages.has(error.code);
}
