/**
 * Executes a workflow's function once: from the delivery of the run's event until the run ends or
 * has only waiting steps left. The function is then abandoned, and its promises never settle.
 *
 * The function receives a step's result only after the result is stored, one result at a time, and
 * in the order in which the steps ended. A replay therefore takes the same path, even through
 * Promise.race().
 */
import { CronosError } from "../../base/errors.ts";
import { PermanentError } from "../../base/permanent-error.ts";
import { checkIdFormat } from "../../engine/events/batch-queries.ts";
import type { EventDelivery } from "../../engine/events/events-api.ts";
import type { DatabaseClock } from "../../engine/library/database-api.ts";
import { INDEFINITE_DUE_TIME } from "../../models/events/messages/schedule-time.ts";
import { runAfterMicrotasks } from "../../ports/machine-time.ts";
import type { Awaitable, JobStore, JobTransaction } from "../job-store.ts";
import { resolveAwaitables, chainAwaitable } from "../job-store.ts";
import { fromJson } from "../json-values.ts";
import type { Flow } from "./flow-api.ts";
import type { FlowDependencies, StepRequest } from "./flow.ts";
import { createFlowApi } from "./flow.ts";
import type { RunHistory } from "./run-history.ts";
import type { WorkflowRunRef, StepRecord } from "./run-record.ts";
import { runHistoryLimits, createResumeEvent, formatRunLabel } from "./run-record.ts";
import { StepError } from "./step-error.ts";
import { StepRunner } from "./step-runner.ts";

/**
 * While a step runs, the history is saved and signals and children are polled at growing intervals.
 */
const POLL_MS_MIN = 250;
const POLL_SHARE = 0.1;

export interface WorkflowExecutionDependencies {
  readonly store: JobStore;
  readonly history: RunHistory;
  readonly event: EventDelivery;
  /** Starts a timer that does not make a simulated clock consider the handler idle. */
  readonly after: DatabaseClock["after"];
  isClosing(): boolean;
}

export type WorkflowRunOutcome =
  | { readonly result: string | undefined }
  | { readonly error: unknown };

interface PendingStep {
  resolve(value: unknown): void;
  reject(error: unknown): void;
}

export class WorkflowExecution {
  readonly #deps: WorkflowExecutionDependencies;
  readonly #history: RunHistory;
  readonly #runner: StepRunner;
  readonly #names = new Set<string>();
  /** Steps whose promises have not settled, by index. */
  readonly #requested = new Map<number, PendingStep>();
  #outcome: WorkflowRunOutcome | undefined;
  #lastSettled = 0;
  #hasChanged = false;
  /** Whether this worker has suspended the run, or is suspending it. */
  #isSuspended = false;
  #wake = (): void => {};

  constructor(deps: WorkflowExecutionDependencies) {
    this.#deps = deps;
    this.#history = deps.history;
    this.#runner = new StepRunner({ ...deps, now: this.#now, onChange: this.#changed });
  }

  /**
   * Returns the time, but no earlier than the event's due time: this clock may lag the server's.
   */
  readonly #now = (): number => Math.max(this.#deps.store.clock.now(), this.#deps.event.at);

  readonly #changed = (): void => {
    this.#hasChanged = true;
    this.#wake();
  };

  /** Returns the run's outcome, or undefined if the run was suspended. `call` returns JSON text. */
  async run(
    call: (flow: Flow) => Promise<string | undefined>,
  ): Promise<WorkflowRunOutcome | undefined> {
    const { signal } = this.#deps.event;
    const request: FlowDependencies["request"] = (planOf) => this.#request(planOf);
    call(createFlowApi(this.#history.run, { now: this.#now, request })).then(
      (result) => this.#end({ result }),
      (error: unknown) => this.#end({ error }),
    );
    signal.addEventListener("abort", this.#changed);
    try {
      return await this.#loop();
    } finally {
      this.#runner.abort(signal.reason);
    }
  }

  async #loop(): Promise<WorkflowRunOutcome | undefined> {
    const runner = this.#runner;
    const startedAt = this.#now();
    for (;;) {
      await new Promise<void>((resolve) => runAfterMicrotasks(resolve));
      this.#hasChanged = false;
      this.#deps.event.signal.throwIfAborted();
      const outcome = this.#outcome;
      if (outcome === undefined && this.#settleNext()) continue;
      if (await runner.collect()) continue;
      // After a step fails, let parallel steps finish, so that a retry does not repeat them.
      if (outcome !== undefined && !(runner.isActive && isStepFailure(outcome))) return outcome;
      const mayAdvance = outcome === undefined && !this.#deps.isClosing();
      if (mayAdvance && (await runner.advance())) continue;
      if (runner.isActive || this.#requested.size === 0) {
        await this.#wait(startedAt, mayAdvance);
      } else if (await this.#suspend(mayAdvance)) return undefined;
    }
  }

  #request<T>(planOf: () => StepRequest): Promise<T> {
    const promise = new Promise<T>((resolve, reject) => {
      const { inTransaction } = this.#runner;
      if (inTransaction !== undefined) {
        throw new PermanentError(`The transaction of step "${inTransaction}" cannot have steps`);
      }
      if (this.#outcome !== undefined) return;
      try {
        const plan = planOf();
        if (this.#isSuspended) warnOfLateStep(this.#history.run, plan);
        this.#requested.set(this.#register(plan), { resolve, reject });
        this.#changed();
      } catch (error) {
        // Fail the run instead of rejecting, or a catch block for failed steps would hide the
        // mistake.
        this.#end({ error });
      }
    });
    // Avoid an unhandled rejection: the function may await this step later, after other steps.
    promise.catch(() => {});
    return promise;
  }

  /** Returns the index of the step in the history. */
  #register(plan: StepRequest): number {
    const history = this.#history;
    const { name, kind } = plan;
    checkIdFormat("Step name", name);
    if (this.#names.has(name)) throw repeatedName(plan);
    this.#names.add(name);
    const index = history.indexOf(name) ?? history.steps.length;
    if (index >= runHistoryLimits.steps) {
      const limit = `A run must have at most ${runHistoryLimits.steps} steps`;
      throw new CronosError("TOO_LARGE", `${limit}: continue in a new run, or use a batch`);
    }
    if (index === history.steps.length) {
      history.put(index, newStep(plan, { startedAt: this.#now(), after: this.#lastSettled }));
    }
    const stored = history.at(index);
    if (stored.kind !== kind) {
      const change = `Step "${name}" was a ${stored.kind} and is now a ${kind}`;
      throw new CronosError("INVALID_ARGUMENT", `${change}: give it a new name`);
    }
    if (stored.sequence === undefined) this.#runner.add(index, plan);
    return index;
  }

  /** Settles the promise of the step that ended first. Returns false if none has ended. */
  #settleNext(): boolean {
    const history = this.#history;
    let first = { index: -1, sequence: Number.POSITIVE_INFINITY };
    for (const index of this.#requested.keys()) {
      const { sequence = Number.POSITIVE_INFINITY } = history.at(index);
      if (sequence < first.sequence) first = { index, sequence };
    }
    const requested = this.#requested.get(first.index);
    if (requested === undefined) return false;
    this.#requested.delete(first.index);
    this.#lastSettled = first.sequence;
    const { name, result, received, error, stack } = history.at(first.index);
    const json = received === undefined ? result : history.signals[received]?.data;
    if (error !== undefined) requested.reject(new StepError(name, error, stack));
    else requested.resolve(json === undefined ? undefined : fromJson(json));
    return true;
  }

  #end(outcome: WorkflowRunOutcome): void {
    this.#outcome ??= outcome;
    this.#changed();
  }

  async #wait(startedAt: number, mayAdvance: boolean): Promise<void> {
    if (this.#hasChanged) return;
    const now = this.#now();
    const pollMs = Math.max(POLL_MS_MIN, Math.floor((now - startedAt) * POLL_SHARE));
    const nextMs = mayAdvance ? Math.max(0, this.#runner.nextAt - now) : pollMs;
    const woken = new Promise<void>((resolve) => (this.#wake = resolve));
    const timer = this.#deps.after(Math.min(pollMs, nextMs), this.#wake);
    await woken;
    timer.cancel();
    if (this.#hasChanged) return;
    if (this.#history.hasUnsaved) await this.#history.save();
    if (this.#runner.awaitsSignalOrChild) await this.#history.refresh();
  }

  /**
   * Suspends the run by replacing its event with an event that is due at the next timer. Returns
   * false instead if a signal has arrived or a child has ended. The check is in the same
   * transaction, so a signal is either seen here or finds the run waiting.
   */
  async #suspend(mayAdvance: boolean): Promise<boolean> {
    const { store, history, event } = this.#deps;
    const runner = this.#runner;
    const suspend = (tx: JobTransaction): Awaitable<boolean> => {
      this.#isSuspended = !(runner.hasEndedWaits && mayAdvance);
      if (!this.#isSuspended) return false;
      const at = runner.hasEndedWaits
        ? tx.now
        : Math.min(Math.max(runner.nextAt, tx.now), INDEFINITE_DUE_TIME);
      const changes = resolveAwaitables<unknown>([
        history.write(tx, { state: at > tx.now ? "waiting" : "running" }),
        tx.events.ack(event),
        tx.events.publish(createResumeEvent(history.run, at), { replace: true }),
      ]);
      return chainAwaitable(changes, () => true);
    };
    if (!runner.awaitsSignalOrChild) return store.write(suspend);
    return store.transact(async (tx) => {
      await history.refresh(tx);
      return suspend(tx);
    });
  }
}

function warnOfLateStep(run: WorkflowRunRef, { name }: StepRequest): void {
  const effect = `${formatRunLabel(run)} began to wait before it reached step "${name}"`;
  const cause = "its function awaits a promise that is no step. Move that work into flow.step()";
  process.emitWarning(`${effect}, which does not run now: ${cause}`, "CronosDB");
}

function isStepFailure(outcome: WorkflowRunOutcome): boolean {
  return "error" in outcome && outcome.error instanceof StepError;
}

function newStep(plan: StepRequest, start: Pick<StepRecord, "startedAt" | "after">): StepRecord {
  const step = { name: plan.name, kind: plan.kind, ...start, failures: 0 };
  const isWait = plan.kind === "sleep" || plan.kind === "signal";
  if (isWait) return { ...step, ...plan, state: "waiting" };
  if (plan.kind !== "child") return { ...step, state: "running" };
  const { workflow, id } = plan.child;
  return { ...step, state: "running", child: { workflow, id } };
}

function repeatedName({ name, kind }: StepRequest): CronosError {
  const unique = `\`${name}-\${i}\``;
  const example = kind === "signal" ? `waitFor(signal, { name: ${unique} })` : unique;
  const text = `Step name "${name}" is used twice in one run: names must be unique`;
  return new CronosError("INVALID_ARGUMENT", `${text}, as in ${example}`);
}
