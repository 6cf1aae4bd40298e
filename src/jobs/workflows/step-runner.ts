/**
 * Executes the steps that a workflow's function is waiting for, during one delivery. The callbacks
 * of flow.step() run in the background. Each call of advance() or collect() makes at most one write.
 */
import { CronosError, isCronosError } from "../../base/errors.ts";
import type { ErrorCode } from "../../base/errors.ts";
import { PermanentError } from "../../base/permanent-error.ts";
import { runTakenError } from "../../models/events/runs/run-errors.ts";
import type { StepChange } from "../../models/events/run-data/run-requests.ts";
import type { DescribeCalls } from "../atomic/described-calls.ts";
import type { ChildPlan, FunctionPlan, StepPlan } from "./flow.ts";
import type { RunSession } from "./run-session.ts";
import { changeOf, StepAttempt } from "./step-attempt.ts";
import { toStepFailure } from "./step-error.ts";
import { hasBegunWithUndo } from "./run-history.ts";

const childrenPerRequest = { count: 100, characters: 512 * 1024 };
const OUTAGE_PAUSE_MS = 1000;
/** While a step runs, signals and cancellation are polled at growing intervals. */
const pollInterval = { minMs: 250, share: 0.1, maxMs: 5000 };

/** These errors of the database do not count as failures of a transaction's step. */
const outages = new Set<ErrorCode>([
  "UNAVAILABLE",
  "DISK_FULL",
  "READ_ONLY",
  "FENCED",
  "OVERLOADED",
  "LIMIT_EXCEEDED",
]);

/**
 * The limit on series has the code of a rejected point, as in InfluxDB. Its details do not reach
 * every client, so it is recognized by its message.
 */
function isPostponing({ code, message }: CronosError): boolean {
  return outages.has(code) || message.includes("max-series-per-database limit exceeded");
}

export class StepRunner {
  /** The attempts whose outcomes are not in the history yet, by step. */
  readonly active = new Map<string, StepAttempt>();
  /** The attempt of the `transact` step that is running. */
  transaction: StepAttempt | undefined;
  readonly #session: RunSession;
  readonly #plans: ReadonlyMap<string, StepPlan>;
  readonly #outcomes: StepChange[] = [];
  /** The waits for which the server has checked the inbox. */
  readonly #checked = new WeakSet<StepPlan>();
  readonly #startedAt: number;
  #childrenMax = childrenPerRequest.count;
  #hasNews = false;
  #wake = (): void => {};

  /** `plans` has the requested steps that have not ended. */
  constructor(session: RunSession, plans: ReadonlyMap<string, StepPlan>) {
    this.#session = session;
    this.#plans = plans;
    this.#startedAt = session.now();
  }

  /** Ends wait(), or makes the next call return at once. */
  readonly notify = (): void => {
    this.#hasNews = true;
    this.#wake();
  };

  abandon(reason: unknown): void {
    this.transaction?.abandon(reason);
    for (const attempt of this.active.values()) attempt.abandon(reason);
    this.notify();
  }

  /** Stores the attempts that have ended. Returns false if there are none. */
  async collect(): Promise<boolean> {
    if (this.#outcomes.length === 0) return false;
    for (const change of this.#outcomes.splice(0)) {
      this.active.delete(change.name);
      this.#session.history.change(change);
    }
    await this.#session.save();
    return true;
  }

  /** Starts the steps that are due. Returns whether it has written to the run. */
  async advance(): Promise<boolean> {
    const session = this.#session;
    const now = session.now();
    const due = [...this.#plans.values()].filter((plan) => this.#attemptAt(plan) <= now);
    // If there are only waits, suspend() checks them.
    if (due.length + this.active.size > 0 && this.#mustCheckWaits()) {
      await session.save({ waits: this.#waits() });
      return true;
    }
    const calls = due.filter((plan) => "run" in plan);
    if (await this.#announceUndo(calls)) return true;
    for (const plan of calls) if (!plan.isTransaction) this.#begin(plan);
    const children = due.filter((plan) => "start" in plan);
    const transaction = calls.find(({ isTransaction }) => isTransaction);
    if (children.length > 0) await this.#startChildren(children);
    else if (transaction !== undefined) await this.#transact(transaction);
    return children.length > 0 || transaction !== undefined;
  }

  /** Waits until something has happened or is due. Without news, it polls the server. */
  async wait(mayAdvance: boolean): Promise<void> {
    const session = this.#session;
    const waits = mayAdvance ? this.#openWaits() : [];
    if (!this.#hasNews) {
      const now = session.now();
      const { minMs, share, maxMs } = pollInterval;
      let ms = Math.max(minMs, Math.floor((now - this.#startedAt) * share));
      if (this.#polls(waits)) ms = Math.min(ms, maxMs);
      if (mayAdvance) ms = Math.min(ms, this.#nextAttemptAt() - now);
      for (const wait of waits) ms = Math.min(ms, this.#endOf(wait) - session.serverNow());
      const woken = new Promise<void>((resolve) => (this.#wake = resolve));
      const timer = session.worker.after(Math.max(0, ms), this.#wake);
      await woken;
      timer.cancel();
    }
    if (this.#hasNews) this.#hasNews = false;
    else if (session.history.unsavedCount > 0 || this.#polls(waits)) {
      await session.save({ waits: mayAdvance ? this.#waits() : undefined });
    }
  }

  /** Ends the delivery until the next timer or signal. Returns false if a wait has ended instead. */
  suspend(): Promise<boolean> {
    const at = this.#nextAttemptAt();
    return this.#session.save({ waits: this.#waits(), wait: at === Infinity ? {} : { at } });
  }

  /** The server revokes the delivery of a cancelled run, unless its worker has more to do. */
  #polls(waits: readonly StepPlan[]): boolean {
    const { history, claimed } = this.#session;
    return waits.length > 0 || history.hasUndo || claimed.documentSignals !== undefined;
  }

  /** Returns when this worker must next start the step's function or child. */
  #attemptAt(plan: StepPlan): number {
    if ("until" in plan || this.active.has(plan.name)) return Infinity;
    return this.#session.history.get(plan.name).state === "running" ? 0 : this.#endOf(plan);
  }

  #nextAttemptAt(): number {
    let at = Infinity;
    for (const plan of this.#plans.values()) at = Math.min(at, this.#attemptAt(plan));
    return at;
  }

  #endOf({ name }: StepPlan): number {
    return this.#session.history.get(name).until ?? Infinity;
  }

  /** Returns the steps that the server ends. */
  #openWaits(): StepPlan[] {
    return [...this.#plans.values()].filter(
      (plan) => !("run" in plan) && this.#attemptAt(plan) > 0,
    );
  }

  #mustCheckWaits(): boolean {
    const now = this.#session.serverNow();
    return this.#openWaits().some((plan) => !this.#checked.has(plan) || this.#endOf(plan) <= now);
  }

  #waits(): string[] {
    const waits = this.#openWaits();
    for (const plan of waits) this.#checked.add(plan);
    return waits.flatMap((plan) => ("until" in plan ? [plan.name] : []));
  }

  /**
   * Stores steps with undo functions before they begin. A cancellation then waits for them, and
   * after a crash it is known that they may have had an effect.
   */
  async #announceUndo(calls: readonly FunctionPlan[]): Promise<boolean> {
    const session = this.#session;
    const plans = calls.filter(({ name, options, isTransaction }) => {
      return options.undo && !isTransaction && !hasBegunWithUndo(session.history.get(name));
    });
    if (plans.length === 0) return false;
    for (const plan of plans) session.history.change(changeOf(plan, "running"));
    await session.save();
    for (const plan of plans) {
      if (session.stop === undefined) this.#begin(plan);
      else session.history.change({ name: plan.name, kind: plan.kind, state: "running" });
    }
    return true;
  }

  #begin(plan: FunctionPlan): void {
    const { history } = this.#session;
    const attempt = new StepAttempt(this.#session, plan);
    const end = (change: StepChange): void => {
      this.#outcomes.push(change);
      this.notify();
    };
    if (history.get(plan.name).state === "waiting") history.change(changeOf(plan, "running"));
    this.active.set(plan.name, attempt);
    attempt.run().then(end, (error: unknown) => end(attempt.failed(error)));
  }

  async #transact(plan: FunctionPlan): Promise<void> {
    const session = this.#session;
    const attempt = (this.transaction = new StepAttempt(session, plan));
    try {
      if (plan.isAtomic === true)
        await session.atomic(plan.run as DescribeCalls, changeOf(plan, "done"));
      else await session.transact((tx) => attempt.run(tx));
    } catch (error) {
      session.event.signal.throwIfAborted();
      // This throws if the transaction has committed after all, or if the run is lost.
      await session.save();
      if (session.stop !== undefined && plan.kind !== "undo") return;
      if (isCronosError(error) && isPostponing(error)) {
        // After retryAfterMs, a rate limit allows only one request, and the step may need more.
        const until = session.now() + Math.ceil(error.retryAfterMs ?? 0) + OUTAGE_PAUSE_MS;
        const postponed = { failure: toStepFailure(error), isPostponed: true, until };
        this.#outcomes.push({ ...changeOf(plan, "waiting"), ...postponed });
      } else this.#outcomes.push(attempt.failed(this.#explained(error)));
    } finally {
      this.transaction = undefined;
    }
  }

  /** The worker still has the run, so only the step's own transaction can have taken it away. */
  #explained(error: unknown): unknown {
    const taken = runTakenError(this.#session.run);
    if (!isCronosError(error, taken.code) || !error.message.endsWith(taken.message)) return error;
    return new PermanentError(
      "Nothing was stored, because the transaction cancels its own run, directly or through a " +
        "parent or a tag: cancel it in a later flow.step()",
    );
  }

  async #startChildren(plans: readonly ChildPlan[]): Promise<void> {
    const steps: StepChange[] = [];
    let characters = 0;
    for (const plan of plans.slice(0, this.#childrenMax)) {
      const change = await this.#session.startOf(await this.#childChange(plan));
      steps.push(change);
      this.#checked.add(plan);
      characters += change.start?.input.length ?? 0;
      if (characters > childrenPerRequest.characters) break;
    }
    try {
      await this.#saveStarts(steps);
    } catch (error) {
      const isRefused = error instanceof CronosError && error.kind === "request";
      if (!isRefused || error.code === "NOT_FOUND") throw error;
      // Start the children one by one, so that only the step of the refused child fails.
      this.#childrenMax = 1;
      if (steps.length === 1) this.#outcomes.push(...steps.map((step) => failedChild(step, error)));
    }
  }

  /** A user who may not take over existing jobs can still add a job under an id that is new. */
  async #saveStarts(steps: readonly StepChange[]): Promise<void> {
    try {
      await this.#session.save({ steps });
    } catch (error) {
      const [step, other] = steps;
      const isDenied = other === undefined && isCronosError(error, "PERMISSION_DENIED");
      if (!isDenied || step?.start?.hasOwnId !== true) throw error;
      const start = { ...step.start, isNewOnly: true };
      await this.#session.save({ steps: [{ ...step, start }] }).catch((second: unknown) => {
        // A server of an earlier release does not know the field.
        throw isCronosError(second, "INVALID_ARGUMENT") ? error : second;
      });
    }
  }

  async #childChange(plan: ChildPlan): Promise<StepChange> {
    const { name, kind } = plan;
    try {
      return { name, kind, state: "waiting", start: await plan.start(this.#session.keyOf(name)) };
    } catch (error) {
      return failedChild(plan, error);
    }
  }
}

function failedChild(
  { name, kind }: Pick<StepChange, "name" | "kind">,
  error: unknown,
): StepChange {
  return { name, kind, state: "failed", failure: toStepFailure(error) };
}
