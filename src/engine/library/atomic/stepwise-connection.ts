/** Runs the calls of atomic() one by one in an interactive transaction, and checks their results. */
import type { AsyncTransactionWithoutJobs } from "../async-transaction-api.ts";
import type { TransactionAttempt, TransactionConnection } from "../run-transaction.ts";
import { errorOfCall } from "./bound-call.ts";
import type { AtomicAttempt, BoundCall } from "./bound-call.ts";
import type { AtomicCallSequence } from "./call-sequence.ts";
import { unmetExpectationError } from "./expectation.ts";

export class StepwiseAtomicConnection implements TransactionConnection<AtomicAttempt> {
  readonly #inner: TransactionConnection<AsyncTransactionWithoutJobs>;
  readonly #sequence: AtomicCallSequence | undefined;

  /** `sequence` is given if the transaction's session is in this process. */
  constructor(
    inner: TransactionConnection<AsyncTransactionWithoutJobs>,
    sequence?: AtomicCallSequence,
  ) {
    this.#inner = inner;
    this.#sequence = sequence;
  }

  get isLost(): boolean {
    return this.#inner.isLost;
  }

  begin(): Promise<void> {
    return this.#sequence?.begin() ?? this.#inner.begin(false);
  }

  lend(): TransactionAttempt<AtomicAttempt> {
    const attempt = this.#inner.lend(false);
    return { ...attempt, lent: { tx: attempt.lent, run: (calls) => this.#run(calls) } };
  }

  async #run(calls: readonly BoundCall[]): Promise<() => Promise<unknown[]>> {
    const sequence = this.#sequence;
    const results: unknown[] = [];
    for (const [position, { run, isDeferred, expectation }] of calls.entries()) {
      const pause = sequence?.before(position);
      if (pause !== undefined) await pause;
      try {
        if (isDeferred) sequence?.attributeTo(position);
        const result = await run(results);
        if (isDeferred) sequence?.attributeTo(undefined);
        if (expectation?.isMetBy(result) === false)
          throw unmetExpectationError(expectation, result);
        results.push(result);
      } catch (error) {
        throw errorOfCall(position, error);
      }
    }
    return async () => results;
  }

  async commit(token: string): Promise<void> {
    try {
      await this.#inner.commit(token);
    } catch (error) {
      throw errorOfCall(this.#sequence?.failedAtCommit, error);
    }
  }

  rollback(): Promise<boolean> {
    return this.#inner.rollback();
  }
}
