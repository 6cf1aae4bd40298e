/**
 * Expressions that a request evaluates once, at a point where it cannot pause: its `let`, the
 * document of an upsert, the projection of findAndModify. If one takes long, the request is given
 * up before it has changed anything, the value is computed with pauses, and the request runs again.
 */
import { mqlError } from "../../mql/mql-error.ts";
import { attempt, ATTEMPT_WORK, resumed, unfinished, withPauses } from "../../mql/pauses.ts";
import type { SharedMemory } from "../../mql/query-context.ts";
import type { Working } from "../../mql/steps.ts";
import type { Clock } from "../../ports/clock.ts";
import type { CallContext } from "../sessions/call-context.ts";
import type { MaybePromise } from "./documents-api.ts";
import { SLICE_MS } from "./step-reader.ts";

/** Runs of a request after which its document counts as contended. */
const UNCONTENDED_RUNS = 5;

/**
 * Work without a pause for a document that others keep changing: about 50 ms. A longer expression
 * is tried again until the document stays the same, as MongoDB does after a write conflict.
 */
export const CONTENDED_WORK = 16 * ATTEMPT_WORK;

export interface PausingParts {
  readonly clock: Clock;
  readonly memory?: SharedMemory | undefined;
}

interface Known {
  readonly input: Buffer | undefined;
  readonly value: unknown;
}

/** Gives up a run. */
class Postponed extends Error {
  readonly steps: Working<void>;

  constructor(steps: Working<void>) {
    super("Expression takes long");
    this.steps = steps;
  }
}

export class SlowValues {
  readonly #parts: PausingParts;
  readonly #known = new Map<string, Known>();
  #runs = 0;

  constructor(parts: PausingParts) {
    this.#parts = parts;
  }

  /** The value with this name. With an `input`, it is computed again when that has changed. */
  of<T>(name: string, compute: () => T, input?: Buffer): T {
    const known = this.#known.get(name);
    const isKnown = known !== undefined && (input === undefined || known.input?.equals(input));
    if (isKnown === true) return known?.value as T;
    const keep = (): void => void this.#known.set(name, { input, value: compute() });
    const workMax = this.#runs > UNCONTENDED_RUNS ? CONTENDED_WORK : ATTEMPT_WORK;
    if (withPauses(this.#parts.memory, () => attempt(keep, undefined, workMax)) === unfinished) {
      throw new Postponed(resumed(keep, undefined));
    }
    return this.#known.get(name)?.value as T;
  }

  /** `deadline` is in monotonic time. */
  run<T>(context: CallContext, request: () => MaybePromise<T>, deadline?: number): MaybePromise<T> {
    const again = async (error: unknown): Promise<T> => {
      if (!(error instanceof Postponed)) throw error;
      await context.interruptions.during((check) => {
        return inTurns(error.steps, this.#parts, { check, deadline });
      });
      return this.run(context, request, deadline);
    };
    this.#runs++;
    try {
      const result = request();
      return result instanceof Promise ? result.catch(again) : result;
    } catch (error) {
      if (error instanceof Postponed) return again(error);
      throw error;
    }
  }
}

/** The result of steps: at once if they take less than a slice, otherwise as inTurns(). */
export function withTurns<T>(
  steps: Working<T>,
  parts: PausingParts,
  { context, deadline }: { readonly context: CallContext; readonly deadline: number | undefined },
): MaybePromise<T> {
  const until = parts.clock.monotonic() + SLICE_MS;
  do {
    const step = withPauses(parts.memory, () => steps.next());
    if (step.done === true) return step.value;
  } while (parts.clock.monotonic() < until);
  return context.interruptions.during((checkInterrupt) => {
    const check = (): void => {
      checkInterrupt();
      context.throwIfEnded();
    };
    return inTurns(steps, parts, { check, deadline });
  });
}

export interface TurnLimits {
  /** Throws to end the work. */
  readonly check: () => void;
  readonly deadline: number | undefined;
}

/** The result of resumed(), over as many turns of the event loop as it takes. */
export async function inTurns<T>(
  steps: Working<T>,
  { clock, memory }: PausingParts,
  { check, deadline = Number.POSITIVE_INFINITY }: TurnLimits,
): Promise<T> {
  try {
    for (let until = 0; ;) {
      const now = clock.monotonic();
      if (now > deadline) throw mqlError("MaxTimeMSExpired", "operation exceeded time limit");
      if (now > until) {
        await new Promise<void>((resolve) => clock.soon(resolve));
        check();
        until = clock.monotonic() + SLICE_MS;
      }
      const step = withPauses(memory, () => steps.next());
      if (step.done === true) return step.value;
    }
  } finally {
    steps.return(undefined as T);
  }
}
