/**
 * Runs a large atomic write in an interactive transaction of its own, so that it can pause. Its
 * commit pauses too (shard/staged-commits.ts).
 */
import { isCronosError } from "../../base/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import { schedulerOf } from "../../ports/scheduler.ts";
import { RowsLockedError } from "../../shard/cross-shard-hooks.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";

export const OWN_TRANSACTION_ATTEMPTS_MAX = 3;

export interface OwnTransactionDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
}

/** It may be called again, so it must have no other effects. It awaits `pause` between slices. */
export type OwnTransactionWrite<T> = (
  transaction: InteractiveTransaction,
  pause: () => Promise<void>,
) => Promise<T>;

/**
 * Resolves with undefined, and has written nothing, after several conflicts or beyond the limits of
 * a transaction. The caller then runs the write as one operation. `context` must be in autocommit.
 */
export function tryInOwnTransaction<T>(
  { shard, clock }: OwnTransactionDependencies,
  context: SessionCallContext,
  write: OwnTransactionWrite<T>,
): Promise<{ readonly value: T } | undefined> {
  const nextSlice = schedulerOf(clock).join();
  const pause = async (): Promise<void> => {
    await nextSlice();
    shard.longWrites.checkTime();
  };
  const commit = async <Result>(operation: (tx: Transaction) => Result): Promise<Result> => {
    for (let room = context.room(); room !== undefined; room = exclusiveEnd(shard)) await room;
    return context.write(operation);
  };
  return shard.longWrites.run(async () => {
    for (let attempt = 0; attempt < OWN_TRANSACTION_ATTEMPTS_MAX; attempt++) {
      let transaction: InteractiveTransaction | undefined;
      try {
        // Earlier calls that are waiting for room go first.
        await context.room();
        await pause();
        transaction = shard.begin();
        const value = await write(transaction, pause);
        await transaction.commit(commit);
        return { value };
      } catch (error) {
        if (error instanceof RowsLockedError) {
          await error.rerun(async () => {});
          continue;
        }
        if (isLimitOfTransactions(error)) break;
        if (isCronosError(error, "CONFLICT")) continue;
        // An error such as "duplicate key" can reveal a write that is not durable yet.
        context.seeNewest();
        throw error;
      } finally {
        transaction?.rollback();
      }
    }
    return undefined;
  });
}

function exclusiveEnd(shard: Shard): Promise<void> | undefined {
  return shard.retryPriorities.exclusive?.ended;
}

/** A single operation may still succeed, or reports the same error. */
function isLimitOfTransactions(error: unknown): boolean {
  return (["TOO_LARGE", "OVERLOADED", "CLOSED"] as const).some((it) => isCronosError(error, it));
}
