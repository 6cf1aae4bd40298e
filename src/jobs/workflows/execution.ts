/**
 * One call of a workflow's function, and the steps that it has requested. It lasts for a delivery,
 * or for several while it is cached. It is then abandoned, and its promises never settle.
 *
 * The function receives a step's result only after the result is stored, one result at a time, and
 * in the order in which the steps ended. A replay therefore takes the same path, even through
 * Promise.race().
 */
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { PermanentError } from "../../base/permanent-error.ts";
import { checkIdFormat } from "../../engine/events/batch-queries.ts";
import { formatRunLabel } from "../../models/events/runs/run-errors.ts";
import type { ClaimedRun } from "../../models/events/run-data/run-requests.ts";
import { createFlowApi } from "./flow.ts";
import type { ChildPlan, FlowDependencies, FunctionPlan, StepPlan, WaitPlan } from "./flow.ts";
import type { KnownStep, RunHistory } from "./run-history.ts";
import type { RunSession } from "./run-session.ts";
import { errorOfStep } from "./step-error.ts";
import { StepRunner } from "./step-runner.ts";
import { decodeValue } from "./stored-values.ts";
import { runWorkflowCode } from "./workflow-code.ts";

export type FunctionOutcome =
  | { readonly value: unknown }
  | { readonly restart: unknown }
  | { readonly error: unknown };

export class WorkflowExecution {
  readonly history: RunHistory;
  /** The requested steps that have not ended. */
  readonly plans = new Map<string, StepPlan>();
  /** The requested steps that have undo functions. */
  readonly undoable = new Map<string, FunctionPlan>();
  /** For each requested step, the highest `sequence` that the function had received by then. */
  readonly requested = new Map<string, number>();
  /** The number of requested steps that were not in the history. */
  newSteps = 0;
  /** The claim that has the run's input. */
  firstClaim: ClaimedRun;
  session: RunSession;
  runner: StepRunner;
  outcome: FunctionOutcome | undefined;
  /** Whether this worker has suspended the run, or is suspending it. */
  isSuspended = false;
  /** The functions that settle the promises of requested steps. */
  readonly #unsettled = new Map<string, (step: KnownStep) => void>();
  /** The functions that resolve the steps which will not run, because the run is stopping. */
  readonly #blocked = new Map<string, (value: never) => void>();
  /** The ended steps whose promises have not settled. The last one is next. */
  readonly #ready: KnownStep[] = [];
  #isReadySorted = true;
  /** The places in the replay order of the undone steps that are running again. */
  readonly #repeating = new Map<string, number>();
  #call: (() => Promise<unknown>) | undefined;
  /** The highest `sequence` that the function has received. */
  #received = 0;

  constructor(session: RunSession) {
    this.history = session.history;
    this.firstClaim = session.claimed;
    this.session = session;
    this.runner = new StepRunner(session, this.plans);
    this.history.onEnded = (step) => this.#ended(step);
  }

  /** Whether proceed() would run any of the workflow's code. */
  get canProceed(): boolean {
    return this.outcome === undefined && (this.#call !== undefined || this.#canSettle());
  }

  /** The requested steps that have ended, but whose results the function has not received. */
  get unreceivedSteps(): readonly KnownStep[] {
    return this.#ready;
  }

  /** Prepares the call of the function, which proceed() makes. */
  begin(input: unknown): void {
    const { worker, claimed } = this.session;
    const { workflow, store } = worker;
    const flow = createFlowApi({
      workflow,
      id: claimed.id,
      namespace: store.namespace,
      version: claimed.version,
      request: this.#request,
      restart: (restart) => new Promise(() => this.end({ restart })),
    });
    this.#call = async () => workflow.run(flow as never, input);
  }

  /** Continues a cached execution in a new delivery. */
  resume(session: RunSession): void {
    this.session = session;
    this.runner = new StepRunner(session, this.plans);
    this.isSuspended = false;
  }

  /** Runs the workflow's code until it waits for steps that have not ended. */
  proceed(): Promise<void> {
    return runWorkflowCode(() => {
      if (!this.canProceed) return false;
      const call = this.#call;
      this.#call = undefined;
      if (call === undefined) this.#settleNext();
      else
        call().then(
          (value) => this.end({ value }),
          (error: unknown) => this.end({ error }),
        );
      return true;
    });
  }

  /** Lets the function of a stopping run go past the steps that it is waiting for. */
  async skipOpenSteps(resultOfStep: (name: string) => unknown): Promise<void> {
    const blocked = [...this.#blocked];
    this.#blocked.clear();
    await runWorkflowCode(() => {
      const [name = "", resolve] = blocked.pop() ?? [];
      resolve?.(resultOfStep(name) as never);
      return resolve !== undefined;
    });
    await this.proceed();
  }

  end(outcome: FunctionOutcome): void {
    this.outcome ??= outcome;
    this.runner.notify();
  }

  /** Adds a step that has not ended to those that the runner executes. */
  addPlan(plan: StepPlan): void {
    const { history } = this;
    const { name, kind } = plan;
    const stored = history.steps.get(name);
    const startedAt = this.session.now();
    if ("until" in plan) this.#addWait(plan, stored);
    else if (stored === undefined) {
      history.change({
        name,
        kind,
        state: "running",
        startedAt,
        undoes: "run" in plan ? plan.undoes : undefined,
      });
    }
    if (stored === undefined) this.newSteps++;
    if (stored?.firstSequence !== undefined) this.#repeating.set(name, stored.firstSequence);
    this.plans.set(name, "start" in plan ? this.#withInputEncoded(plan) : plan);
  }

  #addWait({ name, kind, signals, until }: WaitPlan, stored: KnownStep | undefined): void {
    // A deployment may have changed the signals of a wait that has begun.
    if (stored !== undefined && String(stored.signals) === String(signals)) return;
    const startedAt = this.session.now();
    const end = stored === undefined ? until(startedAt) : stored.until;
    this.history.change({ name, kind, state: "waiting", startedAt, signals, until: end });
  }

  /** Encodes a new child's input at once, because the function may change the object afterwards. */
  #withInputEncoded(plan: ChildPlan): ChildPlan {
    const { state, child } = this.history.get(plan.name);
    if (state !== "running") return plan;
    // A child run that is retried has its input, which a schema might refuse by now.
    if (child !== undefined && plan.kind === "child") {
      return { ...plan, start: () => ({ topic: child.topic, id: child.id, input: "null" }) };
    }
    const start = (async () => plan.start(this.session.keyOf(plan.name)))();
    start.catch(() => {});
    return { ...plan, start: () => start };
  }

  readonly #request: FlowDependencies["request"] = (planOf, valueOf = resultOf) => {
    const promise = new Promise<never>((resolve, reject) => {
      const enclosing = this.runner.transaction?.plan.name;
      if (enclosing !== undefined) {
        throw new PermanentError(`The transaction of step "${enclosing}" cannot have steps`);
      }
      if (this.outcome !== undefined) return;
      try {
        const plan = planOf();
        const hasEnded = this.history.steps.get(plan.name)?.sequence !== undefined;
        if (this.session.stop !== undefined && !hasEnded) this.#blocked.set(plan.name, resolve);
        this.#register(plan, (step) => {
          if (step.state === "failed") reject(errorOfStep(step.name, step.failure));
          else resolve(valueOf(step) as never);
        });
      } catch (error) {
        // Fail the run instead of rejecting, or a catch block for failed steps would hide the
        // mistake.
        this.end({ error });
      }
    });
    // Avoid an unhandled rejection: the function may await this step later, after other steps.
    promise.catch(() => {});
    return promise;
  };

  #register(plan: StepPlan, settle: (step: KnownStep) => void): void {
    const { name, kind } = plan;
    checkIdFormat("Step name", name);
    if (this.requested.has(name)) throw repeatedName(plan, this.runner.active.size > 0);
    const stored = this.history.steps.get(name);
    if (stored !== undefined && stored.kind !== kind) {
      const change = `Step "${name}" was a ${stored.kind} and is now a ${kind}`;
      throw new CronosError("INVALID_ARGUMENT", `${change}: give it a new name`);
    }
    if (this.isSuspended) warnOfLateStep(this.session, name);
    this.requested.set(name, this.#received);
    this.#unsettled.set(name, settle);
    if ("run" in plan && plan.options.undo !== undefined) this.undoable.set(name, plan);
    if (stored?.sequence !== undefined) this.#ended(stored);
    else if (this.session.stop === undefined) this.addPlan(plan);
    this.runner.notify();
  }

  #ended(step: KnownStep): void {
    this.plans.delete(step.name);
    this.#repeating.delete(step.name);
    if (!this.#unsettled.has(step.name)) return;
    this.#ready.push(step);
    this.#isReadySorted = false;
  }

  /** Later results wait for a repeated step, so that it wins the races that it has won before. */
  #canSettle(): boolean {
    if (!this.#isReadySorted) this.#ready.sort((a, b) => replayPlace(b) - replayPlace(a));
    this.#isReadySorted = true;
    const next = this.#ready.at(-1);
    if (next === undefined) return false;
    for (const place of this.#repeating.values()) if (place < replayPlace(next)) return false;
    return true;
  }

  #settleNext(): void {
    const step = must(this.#ready.pop());
    const settle = must(this.#unsettled.get(step.name));
    this.#unsettled.delete(step.name);
    this.#received = Math.max(this.#received, must(step.sequence));
    try {
      settle(step);
    } catch (error) {
      this.end({ error });
    }
  }
}

function replayPlace({ firstSequence, sequence }: KnownStep): number {
  return firstSequence ?? must(sequence);
}

function resultOf({ result }: KnownStep): unknown {
  return decodeValue(result);
}

function warnOfLateStep({ run }: RunSession, name: string): void {
  const effect = `${formatRunLabel(run)} began to wait before it reached step "${name}"`;
  const cause = "its function awaits a promise that is no step. Move that work into flow.step()";
  process.emitWarning(`${effect}, which does not run now: ${cause}`, "CronosDB");
}

function repeatedName({ name, kind }: StepPlan, isStepRunning: boolean): CronosError {
  const unique = `\`${name}-\${i}\``;
  const example = kind === "signal" ? `waitFor(signal, { name: ${unique} })` : unique;
  const nested = ". The function of a step must not request steps, because it may run again";
  const text = `Step name "${name}" is used twice in one run: names must be unique`;
  return new CronosError(
    "INVALID_ARGUMENT",
    `${text}, as in ${example}${isStepRunning ? nested : ""}`,
  );
}
