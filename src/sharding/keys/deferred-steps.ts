/**
 * Lets a command's handler pause although it runs on fetched rows (cross-shard-key-runner.ts). The
 * handler passes its steps to run(), which runs their first slice and keeps the rest for the runner.
 */
import { assert } from "../../base/assert.ts";
import type { Steps } from "../../base/steps.ts";
import { keysAtFixedTime } from "../../engine/keys/transaction-write.ts";
import type { Session } from "../../engine/sessions/session.ts";
import type { KeyOperationContext } from "../../models/keys/keys.ts";
import { runSlice } from "../../ports/run-slice.ts";
import type { Transaction } from "../../shard/transaction.ts";

/** Returns a promise only if the steps need more than one slice. */
export type KeyStepRunner = <T>(
  start: (tx: Transaction, keys: KeyOperationContext) => Steps<T>,
) => T | Promise<T>;

export class DeferredSteps {
  /** The steps that remain. If one throws, all writes of the attempt must be discarded. */
  rest: Steps<void> | undefined;
  /**
   * Settles the promise that run() has returned, once `rest` has ended. It is not called after an
   * attempt that lacked rows, so that the handler never continues with a guess.
   */
  resume: (() => void) | undefined;
  /** Whether `rest` has thrown, so that resume() passes the error to the handler. */
  hasFailed = false;
  readonly #session: Session;

  constructor(session: Session) {
    this.#session = session;
  }

  readonly run: KeyStepRunner = (start) => {
    assert(this.rest === undefined, "A handler must wait for its steps");
    const session = this.#session;
    return session.write((tx) => {
      const steps = start(tx, keysAtFixedTime(session.keys()));
      const step = runSlice(steps, session.sliceClock);
      if (step.done === true) return step.value;
      return new Promise((resolve, reject) => (this.rest = this.#finish(steps, resolve, reject)));
    });
  };

  *#finish<T>(
    steps: Steps<T>,
    resolve: (value: T) => void,
    reject: (error: unknown) => void,
  ): Steps<void> {
    try {
      const value = yield* steps;
      this.resume = () => resolve(value);
    } catch (error) {
      this.hasFailed = true;
      this.resume = () => reject(error);
      throw error;
    }
  }
}
