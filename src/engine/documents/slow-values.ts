/**
 * Handles expressions that a request evaluates once, at a point where it cannot yield to the event
 * loop: its `let`, the document of an upsert, and the projection of findAndModify. If such an
 * expression is slow, the request is aborted before it changes anything, the value is computed in
 * time slices, and the request runs again.
 */
import { mqlError } from "../../mql/mql-error.ts";
import {
  tryWithoutYielding,
  UNYIELDING_WORK_UNITS_MAX,
  computeInSlices,
  workBudgetExceeded,
  withYieldingEnabled,
} from "../../mql/pauses.ts";
import type { SharedMemoryBudget } from "../../mql/query-context.ts";
import type { Pausable } from "../../mql/steps.ts";
import type { Clock } from "../../ports/clock.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import type { MaybePromise } from "./documents-api.ts";
import { nextSlice, TIME_SLICE_MS } from "../../ports/scheduler.ts";

/**
 * After this many restarts of a request, its expressions may block longer, up to
 * `CONTENDED_SYNC_WORK_UNITS_MAX`.
 */
const UNCONTENDED_RUNS = 5;

/**
 * The work allowed without yielding to the event loop for a document that keeps changing
 * concurrently: about 50 ms. A longer expression is retried until the document stays the same, as
 * in MongoDB after a write conflict.
 */
export const CONTENDED_SYNC_WORK_UNITS_MAX = 16 * UNYIELDING_WORK_UNITS_MAX;

export interface TimeSlicingDependencies {
  readonly clock: Clock;
  readonly memory?: SharedMemoryBudget | undefined;
}

interface CachedValue {
  readonly input: Buffer | undefined;
  readonly value: unknown;
}

/** Thrown to abort a request so that `steps` can compute the slow value. */
class SlowExpressionInterrupt extends Error {
  readonly steps: Pausable<void>;

  constructor(steps: Pausable<void>) {
    super("Expression takes long");
    this.steps = steps;
  }
}

export class SlowExpressionCache {
  readonly #deps: TimeSlicingDependencies;
  readonly #known = new Map<string, CachedValue>();
  #runs = 0;

  constructor(deps: TimeSlicingDependencies) {
    this.#deps = deps;
  }

  /**
   * Returns the value cached under `name`, and computes it if it is missing or `input` has changed.
   * Aborts the request if the computation is slow.
   */
  getOrCompute<T>(name: string, compute: () => T, input?: Buffer): T {
    const known = this.#known.get(name);
    const isKnown = known !== undefined && (input === undefined || known.input?.equals(input));
    if (isKnown === true) return known?.value as T;
    const keep = (): void => void this.#known.set(name, { input, value: compute() });
    const workMax =
      this.#runs > UNCONTENDED_RUNS ? CONTENDED_SYNC_WORK_UNITS_MAX : UNYIELDING_WORK_UNITS_MAX;
    if (
      withYieldingEnabled(this.#deps.memory, () => tryWithoutYielding(keep, undefined, workMax)) ===
      workBudgetExceeded
    ) {
      throw new SlowExpressionInterrupt(computeInSlices(keep, undefined));
    }
    return this.#known.get(name)?.value as T;
  }

  /**
   * Runs a request, and restarts it after each slow value has been computed. `deadline` is in
   * monotonic time.
   */
  run<T>(
    context: SessionCallContext,
    request: () => MaybePromise<T>,
    deadline?: number,
  ): MaybePromise<T> {
    const again = async (error: unknown): Promise<T> => {
      if (!(error instanceof SlowExpressionInterrupt)) throw error;
      await context.interruptions.during((check) => {
        return runInTimeSlices(error.steps, this.#deps, { check, deadline });
      });
      return this.run(context, request, deadline);
    };
    this.#runs++;
    try {
      const result = request();
      return result instanceof Promise ? result.catch(again) : result;
    } catch (error) {
      if (error instanceof SlowExpressionInterrupt) return again(error);
      throw error;
    }
  }
}

/**
 * Runs steps synchronously for one time slice, and continues with runInTimeSlices() if they are not
 * done.
 */
export function runSyncOrInTimeSlices<T>(
  steps: Pausable<T>,
  deps: TimeSlicingDependencies,
  {
    context,
    deadline,
  }: { readonly context: SessionCallContext; readonly deadline: number | undefined },
): MaybePromise<T> {
  const until = deps.clock.monotonic() + TIME_SLICE_MS;
  do {
    const step = withYieldingEnabled(deps.memory, () => steps.next());
    if (step.done === true) return step.value;
  } while (deps.clock.monotonic() < until);
  return context.interruptions.during((checkInterrupt) => {
    const check = (): void => {
      checkInterrupt();
      context.throwIfEnded();
    };
    return runInTimeSlices(steps, deps, { check, deadline });
  });
}

export interface TimeSliceLimits {
  /** Throws to end the work. */
  readonly check: () => void;
  readonly deadline: number | undefined;
}

/** Runs steps to completion, yielding to the event loop after each time slice. */
export async function runInTimeSlices<T>(
  steps: Pausable<T>,
  { clock, memory }: TimeSlicingDependencies,
  { check, deadline = Number.POSITIVE_INFINITY }: TimeSliceLimits,
): Promise<T> {
  try {
    for (let until = 0; ;) {
      const now = clock.monotonic();
      if (now > deadline) throw mqlError("MaxTimeMSExpired", "operation exceeded time limit");
      if (now > until) {
        await nextSlice(clock);
        check();
        until = clock.monotonic() + TIME_SLICE_MS;
      }
      const step = withYieldingEnabled(memory, () => steps.next());
      if (step.done === true) return step.value;
    }
  } finally {
    steps.return(undefined as T);
  }
}
