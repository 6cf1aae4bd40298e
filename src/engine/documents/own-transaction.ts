/**
 * Runs a large atomic write in an interactive transaction of its own, so that it can pause. Its
 * commit pauses too (shard/staged-commits.ts). After a conflict, the next attempt gets priority on
 * its rows and reserves them (keys/attempt-priority.ts). Some writers ignore that, such as those that
 * create buckets or indexes, so the last attempt is exclusive.
 */
import { isCronosError } from "../../base/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import { schedulerOf } from "../../ports/scheduler.ts";
import { RowsLockedError } from "../../shard/cross-shard-hooks.ts";
import type { CommitRunner } from "../../shard/interactive-host.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import { allKeysReadWriteSet, RETRY_PRIORITY_WAITS_MAX } from "../../shard/retry-priorities.ts";
import type { ReadWriteSet, RetryPriority } from "../../shard/retry-priorities.ts";
import type { Shard } from "../../shard/shard.ts";
import { takeAttemptPriority } from "../keys/attempt-priority.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";

/** The attempts during which the writers of other rows continue. */
export const OWN_TRANSACTION_ATTEMPTS_MAX = 3;
/** From then on, the write takes its turn among the retries of clients, which could starve it. */
const ATTEMPTS_BEFORE_AWAITING_CLIENTS = 2;

/**
 * At first a write waits only for these. The retry of a client's transaction may be waiting for the
 * write, and would lose its priority as idle.
 */
const ownPriorities = new WeakSet<RetryPriority>();

export interface OwnTransactionDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  /** Whether other calls of the client wait at its gate. The write then awaits no client's retry. */
  readonly holdsGate?: boolean;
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
  { shard, clock, holdsGate = false }: OwnTransactionDependencies,
  context: SessionCallContext,
  write: OwnTransactionWrite<T>,
): Promise<{ readonly value: T } | undefined> {
  const nextSlice = schedulerOf(clock).join();
  const pause = async (transaction?: InteractiveTransaction): Promise<void> => {
    await (transaction?.pause(nextSlice) ?? nextSlice());
    shard.longWrites.checkTime();
  };
  const commitOf =
    (transaction: InteractiveTransaction): CommitRunner =>
    async (operation) => {
      for (let left = RETRY_PRIORITY_WAITS_MAX; left > 0; left--) {
        const retry = transaction.blockingRetry;
        if (retry === undefined || !ownPriorities.has(retry)) break;
        await retry.ended;
      }
      if (transaction.holdsWrites) return context.write(operation);
      for (let room = context.room(); room !== undefined; room = exclusiveEnd(shard)) await room;
      return context.write(operation);
    };
  return shard.longWrites.run(async () => {
    let failed: ReadWriteSet | undefined;
    const attemptsMax = OWN_TRANSACTION_ATTEMPTS_MAX + (holdsGate ? 0 : 1);
    for (let attempts = 0; attempts < attemptsMax; attempts++) {
      let transaction: InteractiveTransaction | undefined;
      let priority: RetryPriority | undefined;
      try {
        // Earlier calls that are waiting for room go first.
        await context.room();
        if (attempts === OWN_TRANSACTION_ATTEMPTS_MAX) priority = await excludeWriters(shard);
        else if (failed) priority = await protect(shard, context, { attempts, failed, holdsGate });
        await (priority === undefined ? pause() : shard.retryPriorities.nextSlice(priority));
        const own = (transaction = shard.begin({ turn: priority, replacesOperation: true }));
        const value = await write(own, () => pause(own));
        await own.commit(commitOf(own));
        return { value };
      } catch (error) {
        if (error instanceof RowsLockedError) {
          await error.rerun(async () => {});
          continue;
        }
        if (mayFitOperation(error, transaction)) break;
        failed = transaction?.failed ?? failed;
        if (isCronosError(error, "CONFLICT")) continue;
        // An error such as "duplicate key" can reveal a write that is not durable yet.
        context.seeNewest();
        throw error;
      } finally {
        transaction?.rollback();
        priority?.end();
      }
    }
    return undefined;
  });
}

interface Retry {
  readonly attempts: number;
  readonly failed: ReadWriteSet;
  readonly holdsGate: boolean;
}

async function protect(
  shard: Shard,
  context: SessionCallContext,
  { attempts, failed, holdsGate }: Retry,
): Promise<RetryPriority | undefined> {
  const { reads, dependencies: rows = reads, writes } = failed;
  const earlier = shard.retryPriorities.overlapping({ reads: rows, writes });
  const awaitsClients = !holdsGate && attempts >= ATTEMPTS_BEFORE_AWAITING_CLIENTS;
  if (!awaitsClients && !earlier.every((priority) => ownPriorities.has(priority))) return undefined;
  const namespace = context.namespaces.findNewest(context.namespaceName);
  const spaces = namespace === undefined ? [] : [{ namespaceId: namespace.id }];
  const onTaken = (priority: RetryPriority): void => void ownPriorities.add(priority);
  return takeAttemptPriority(shard, { attempts, rows, writes, spaces, onTaken });
}

async function excludeWriters(shard: Shard): Promise<RetryPriority | undefined> {
  const priority = shard.retryPriorities.take(allKeysReadWriteSet);
  await priority?.begun;
  return priority;
}

function exclusiveEnd(shard: Shard): Promise<void> | undefined {
  return shard.retryPriorities.exclusive?.ended;
}

/**
 * The limit on its memory ends a transaction. Other size limits also apply to one operation, which
 * would hold the thread for a second only to fail in the same way.
 */
function mayFitOperation(error: unknown, transaction: InteractiveTransaction | undefined): boolean {
  if (isCronosError(error, "TOO_LARGE")) return transaction?.endedBy === error;
  return isCronosError(error, "OVERLOADED") || isCronosError(error, "CLOSED");
}
