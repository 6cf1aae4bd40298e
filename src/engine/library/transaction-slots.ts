/**
 * How many transactions of one client run at a time; further ones wait for a place.
 *
 * A transaction inside the function of another one is an error: it would wait for the other one, or
 * conflict with it, and both would be retried again and again. Both fail, so the mistake is
 * reported even if nobody awaits the inner one.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { CronosError } from "../../base/errors.ts";
import { Fifo } from "../../base/fifo.ts";

/** The transaction function that code runs in. Code that it did not await may continue after it. */
interface Running {
  readonly places: TransactionSlots;
  isOver: boolean;
  /** It has called transact(). */
  refusal: CronosError | undefined;
  /** Of other clients. */
  readonly outer: Running | undefined;
}

const running = new AsyncLocalStorage<Running>();

/** Whether the caller runs in the function of an async transaction. */
export function isInAsyncTransaction(): boolean {
  return running.getStore()?.isOver === false;
}

export class TransactionSlots {
  #free: number;
  readonly #waiting = new Fifo<() => void>();

  constructor(count: number) {
    this.#free = count;
  }

  /** Runs it when there is a free place. */
  async use<Result>(run: () => Promise<Result>): Promise<Result> {
    if (this.#free > 0) this.#free--;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      return await run();
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#free++;
      else next();
    }
  }

  /** Calls the function of a transaction. It fails if refuseNested() refuses meanwhile. */
  async call<Result>(operation: () => Promise<Result>): Promise<Result> {
    const outer = running.getStore();
    const own: Running = { places: this, isOver: false, refusal: undefined, outer };
    try {
      const result = await running.run(own, operation);
      if (own.refusal !== undefined) throw own.refusal;
      return result;
    } finally {
      own.isOver = true;
    }
  }

  /** Inside call(): what transact() returns, which is never an unhandled rejection. */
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
