/**
 * Limits the number of concurrent transactions per client. Additional ones wait until one ends.
 *
 * Nesting transactions is an error: the inner one would wait for the outer one or conflict with it,
 * and both would retry endlessly. Both fail, so the mistake is reported even if the inner one is
 * never awaited.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { CronosError } from "../../base/errors.ts";
import { Fifo } from "../../base/fifo.ts";
import { CONFLICTS_BEFORE_RESERVING } from "../../shard/row-reservations.ts";

/** The async context of a transaction function. Unawaited code keeps it after the function ends. */
interface Running {
  readonly places: TransactionLimiter;
  /** How many earlier attempts of the transaction have failed. */
  readonly failures: number;
  readonly tx: object | undefined;
  isOver: boolean;
  /** The error to throw if the function has made a nested transact() call. */
  refusal: CronosError | undefined;
  /** The enclosing transaction, which may belong to another client. */
  readonly outer: Running | undefined;
}

const running = new AsyncLocalStorage<Running>();

/** Returns true if the caller is inside an async transaction function. */
export function isInAsyncTransaction(): boolean {
  return running.getStore()?.isOver === false;
}

/** Returns true inside a transaction function whose attempt may have reserved rows. */
export function isInReservingTransaction(): boolean {
  const own = running.getStore();
  return own?.isOver === false && own.failures >= CONFLICTS_BEFORE_RESERVING;
}

/** Inside an async transaction function, returns its argument. */
export function currentTransactionObject(): object | undefined {
  const own = running.getStore();
  return own?.isOver === false ? own.tx : undefined;
}

export class TransactionLimiter {
  #free: number;
  readonly #waiting = new Fifo<() => void>();
  readonly #separate: (() => Promise<void>) | undefined;
  #lastStart = Promise.resolve();
  /** The transactions that wait for #lastStart. New ones must not overtake them. */
  #starting = 0;

  /**
   * One fsync ends many transactions, and the end of a long write releases many. Those that have
   * waited would run in lockstep and conflict, unless each awaits `separate` after the previous one
   * has started.
   */
  constructor(count: number, separate?: () => Promise<void>) {
    this.#separate = separate;
    this.#free = count;
  }

  /** Calls `run` once the number of running transactions is below the limit. */
  async use<Result>(run: () => Promise<Result>, hasWaited = false): Promise<Result> {
    if (this.#free === 0) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    else {
      this.#free--;
      if (hasWaited || this.#starting > 0)
        await new Promise<void>((resolve) => this.#startSeparately(resolve));
    }
    try {
      return await run();
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#free++;
      else this.#startSeparately(next);
    }
  }

  #startSeparately(start: () => void): void {
    if (this.#separate === undefined) return start();
    this.#starting++;
    this.#lastStart = this.#lastStart.then(this.#separate).then(() => {
      this.#starting--;
      start();
    });
  }

  /** Calls a transaction function, and fails if it attempted a nested transaction. */
  async call<Result>(operation: () => Promise<Result>, failures = 0, tx?: object): Promise<Result> {
    const outer = running.getStore();
    const own: Running = { places: this, failures, tx, isOver: false, refusal: undefined, outer };
    try {
      const result = await running.run(own, operation);
      if (own.refusal !== undefined) throw own.refusal;
      return result;
    } finally {
      own.isOver = true;
    }
  }

  /**
   * Returns a rejected promise if called inside call(), otherwise undefined. The rejection is
   * marked as handled.
   */
  refuseNested(): Promise<never> | undefined {
    for (let one = running.getStore(); one !== undefined; one = one.outer) {
      if (one.places !== this || one.isOver) continue;
      one.refusal = new CronosError(
        "INVALID_ARGUMENT",
        "Transactions cannot be nested: use the tx of the outer transaction, or run this one " +
          "before or after it",
      );
      const refused = Promise.reject(one.refusal);
      refused.catch(() => {});
      return refused;
    }
    return undefined;
  }
}
