/** One call of a step's function. After a timeout it has failed, even if the function never returns. */
import { CronosError, isCronosError, toCronosError } from "../../base/errors.ts";
import type { ErrorCode } from "../../base/errors.ts";
import { isPermanentError, PermanentError } from "../../base/permanent-error.ts";
import type { RemoteTransaction } from "../../engine/library/async-transaction-api.ts";
import { SystemDatabaseClock } from "../../engine/library/database-clock.ts";
import { computeBackoffMs } from "../../models/events/messages/retry-policy.ts";
import type { StepChange } from "../../models/events/run-data/run-requests.ts";
import { RealRandom } from "../../ports/real-random.ts";
import { JobRunContext } from "../job-run-context.ts";
import { OutputWriter } from "../output-stream.ts";
import { transactionInNamespace } from "../transaction-in-namespace.ts";
import type { StepRun } from "./flow-api.ts";
import type { FunctionPlan } from "./flow.ts";
import type { RunSession } from "./run-session.ts";
import { toStepFailure } from "./step-error.ts";
import { encodeValue } from "./stored-values.ts";

const ATTEMPTS_DEFAULT = 6;
const BACKOFF_MS_DEFAULT = 1000;

const finalErrorsOfAtomicSteps = new Set<ErrorCode>([
  "EXPECTATION_FAILED",
  "ALREADY_EXISTS",
  "INVALID_ARGUMENT",
  "TOO_LARGE",
]);

const random = new RealRandom();

export function changeOf(
  { name, kind, options, undoes }: FunctionPlan,
  state: StepChange["state"],
): StepChange {
  return { name, kind, state, hasUndo: options.undo && true, undoes };
}

/** Throws PermanentError, since another attempt would redo the work and fail again. */
export function encodeResult(
  field: string,
  value: unknown,
  keepTypes?: boolean,
): string | undefined {
  try {
    return encodeValue(field, value, keepTypes);
  } catch (error) {
    throw new PermanentError(toCronosError(error).message);
  }
}

export class StepAttempt {
  readonly plan: FunctionPlan;
  /** Whether the attempt has failed while its function was still running. */
  isAbandoned = false;
  /** Settles with the function, even if the attempt was abandoned. */
  call: Promise<unknown> | undefined;
  readonly #session: RunSession;
  readonly #number: number;
  /** Node creates the signal on first use, which is costly. */
  readonly #aborter = new AbortController();
  #output: OutputWriter | undefined;
  #reject: (reason: unknown) => void = () => {};

  constructor(session: RunSession, plan: FunctionPlan) {
    this.plan = plan;
    this.#session = session;
    this.#number = session.history.get(plan.name).failures + 1;
  }

  get #isLast(): boolean {
    return this.#number >= (this.plan.options.attempts ?? ATTEMPTS_DEFAULT);
  }

  /** Calls the function, and returns the change that stores its result. */
  async run(tx?: RemoteTransaction): Promise<StepChange> {
    const { name, run, options } = this.plan;
    const { timeoutMs = Infinity } = options;
    if (this.isAbandoned) throw this.#aborter.signal.reason;
    const timer = timeoutMs === Infinity ? undefined : this.#startTimer(timeoutMs);
    try {
      const context = tx === undefined ? this.#stepRun() : this.#transaction(tx);
      const value = await new Promise((resolve, reject) => {
        this.#reject = reject;
        this.call = Promise.resolve(run(context as never));
        this.call.then(resolve, reject);
      });
      const result = encodeResult(`Result of step "${name}"`, value, options.keepTypes);
      return { ...changeOf(this.plan, "done"), result };
    } finally {
      timer?.cancel();
      // Output fails only after an abort or without permission. Neither should repeat the step.
      if (this.#output !== undefined)
        await this.#output.flush().catch((error: unknown) => this.#warnOfLostOutput(error));
    }
  }

  /** Returns the change that stores a failure. */
  failed(error: unknown): StepChange {
    const failure = toStepFailure(error);
    if (isPermanentError(error) || this.#isLast || this.#isRefusal(error))
      return { ...changeOf(this.plan, "failed"), failure };
    const failures = { failures: this.#number, defaultMs: BACKOFF_MS_DEFAULT };
    const until = this.#session.now() + computeBackoffMs(this.plan.options, failures, random);
    return { ...changeOf(this.plan, "waiting"), failure, until };
  }

  /** An atomic step cannot throw a PermanentError, so these errors count as one by default. */
  #isRefusal(error: unknown): boolean {
    const { isAtomic = false, options } = this.plan;
    if (!isAtomic || options.attempts !== undefined) return false;
    return isCronosError(error) && finalErrorsOfAtomicSteps.has(error.code);
  }

  /** Asks the function to stop. */
  abort(reason: unknown): void {
    this.#aborter.abort(reason);
  }

  /** Fails the attempt without waiting for its function. */
  abandon(reason: unknown): void {
    this.isAbandoned = true;
    // Reject first, so that a function that returns on abort does not count as a success.
    this.#reject(reason);
    this.abort(reason);
  }

  /** Time in which the database refuses output does not count, or a quota would repeat the step. */
  #startTimer(ms: number): { cancel(): void } {
    const { worker } = this.#session;
    const after = SystemDatabaseClock.forTimeLimits(worker.store.clock, worker.after);
    let grantedMs = 0;
    const expire = (): void => {
      const extraMs = (this.#output?.refusedMs ?? 0) - grantedMs;
      grantedMs += extraMs;
      if (extraMs > 0 || this.#output?.isRefused === true)
        timer = after(Math.max(1, extraMs), expire);
      else this.abandon(new CronosError("TIMEOUT", `Attempt took longer than ${ms} ms`));
    };
    let timer = after(Math.ceil(ms), expire);
    return { cancel: () => timer.cancel() };
  }

  #warnOfLostOutput(error: unknown): void {
    if (this.#aborter.signal.aborted) return;
    const text = `Output of step "${this.plan.name}" was not stored: ${toCronosError(error).message}`;
    this.#session.worker.warnOnce("output", text);
  }

  #stepRun(): StepRun {
    const { event, worker } = this.#session;
    const { store } = worker;
    const aborter = this.#aborter;
    const step = this.plan.name;
    const attempt = this.#number;
    return {
      id: event.id,
      namespace: store.namespace,
      key: this.#session.idempotencyKeyOf(step),
      attempt,
      isLastAttempt: this.#isLast,
      get signal() {
        return aborter.signal;
      },
      progress: (value) => new JobRunContext(store, event, {}).progress(value),
      write: (chunk, stream) => {
        this.#output ??= new OutputWriter(store, { event, step, attempt, signal: aborter.signal });
        return this.#output.write(chunk, stream);
      },
    };
  }

  #transaction(tx: RemoteTransaction): RemoteTransaction {
    const { store, workflow, warnOnce } = this.#session.worker;
    if (!store.isOtherNamespace) return tx;
    if (this.plan.usesRunNamespace === true) return tx.namespace(store.namespace);
    return transactionInNamespace(tx, () => {
      const fact = `Workflow ${workflow.name} runs in namespace "${store.namespace}"`;
      const effect = `the transaction of step "${this.plan.name}" uses the default namespace`;
      warnOnce(
        "namespace",
        `${fact}, but ${effect}: use tx.namespace(flow.namespace), or name the namespace`,
      );
      return undefined;
    });
  }
}
