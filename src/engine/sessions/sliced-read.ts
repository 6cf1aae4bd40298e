/**
 * Runs a read of keys in time slices. The first slice reads the session's usual view, and most
 * reads end there. A longer read continues on a snapshot of the same state, at the same time of
 * expiry. An interactive transaction has its own snapshot. A read in a script never pauses.
 */
import { must } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import { finishSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { KeyOperationContext } from "../../models/keys/keys.ts";
import type { Clock } from "../../ports/clock.ts";
import { schedulerOf } from "../../ports/scheduler.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import type { ConflictCheckedView, RowPrecondition } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { ResumableView } from "../../store/resumable-view.ts";
import { runSlice } from "../../ports/run-slice.ts";
import { connectionClosedError } from "./call-context.ts";
import type { SessionCallContext } from "./call-context.ts";
import type { Session } from "./session.ts";
import { continueStepsInTransaction } from "./transaction-pauses.ts";

export type KeyRead<T> = (view: ReadView, keys: KeyOperationContext) => Steps<T>;

/** Returns a promise only if the read needs more than one slice. */
export function readKeysInSlices<T>(session: Session, read: KeyRead<T>): T | Promise<T> {
  const { context } = session;
  if (!context.mayPauseReads) return finishSteps(read(context.view(), session.keys()));
  const { space, now, watcher } = session.keys();
  return readInSlices(context, watcher.sliceClock, (view) => read(view, { space, now, watcher }));
}

/** Works like readKeysInSlices(), for any rows. */
export function readInSlices<T>(
  context: SessionCallContext,
  clock: Clock,
  read: (view: ReadView) => Steps<T>,
): T | Promise<T> {
  if (!context.mayPauseReads) return finishSteps(read(context.view()));
  const { transaction } = context;
  const view = transaction
    ? new ResumableTransactionView(transaction)
    : new ResumableView(context.view());
  const steps = read(view);
  const step = runSlice(steps, clock);
  if (step.done === true) return step.value;
  const continueRead = transaction === undefined ? continueOnSnapshot : continueInTransaction;
  return continueRead(context, { view, steps }, clock);
}

interface PausedRead<T> {
  readonly view: ResumableView;
  readonly steps: Steps<T>;
}

class ResumableTransactionView extends ResumableView implements ConflictCheckedView {
  readonly #transaction: InteractiveTransaction;

  constructor(transaction: InteractiveTransaction) {
    super(transaction);
    this.#transaction = transaction;
  }

  assume(key: Key, assumption: RowPrecondition): void {
    this.#transaction.assume(key, assumption);
  }
}

/**
 * The transaction may receive another call while the read is paused. If that call can write, the
 * read is completed first, so that it does not see the write.
 */
function continueInTransaction<T>(
  context: SessionCallContext,
  { view, steps }: PausedRead<T>,
  clock: Clock,
): Promise<T> {
  let forget: (() => void) | undefined;
  const advance = (isLast: boolean): IteratorResult<undefined, T> => {
    forget?.();
    try {
      context.throwIfEnded();
      return isLast ? { done: true, value: finishSteps(steps) } : runSlice(steps, clock);
    } finally {
      view.pause();
    }
  };
  view.pause();
  const onPause = (complete: () => void): void => {
    forget = context.beforeWrite(complete);
  };
  return continueStepsInTransaction(must(context.transaction), clock, { advance, onPause });
}

async function continueOnSnapshot<T>(
  context: SessionCallContext,
  { view, steps }: PausedRead<T>,
  clock: Clock,
): Promise<T> {
  const nextSlice = schedulerOf(clock).join();
  view.pause();
  const snapshot = context.snapshotOfView();
  view.resume(snapshot);
  try {
    // The snapshot may include writes that are still in flight. If they are lost, the read fails.
    await context.awaited?.settled;
    for (;;) {
      await nextSlice();
      if (context.isAbandoned) throw connectionClosedError();
      context.throwIfNotReadable();
      const step = runSlice(steps, clock);
      if (step.done === true) return step.value;
    }
  } finally {
    view.pause();
    snapshot.release();
  }
}
