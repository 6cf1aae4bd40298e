/** Runs a long read like Shard.execute(). After its first time slice, it continues on a snapshot. */
import { must } from "../../base/assert.ts";
import type { Steps } from "../../base/steps.ts";
import { runSlice } from "../../ports/run-slice.ts";
import { schedulerOf } from "../../ports/scheduler.ts";
import type { SchedulerClock } from "../../ports/scheduler.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView, Snapshot } from "../../store/base-tree.ts";
import { ResumableView } from "../../store/resumable-view.ts";

export interface SlicedReadDependencies {
  readonly shard: Shard;
  readonly clock: SchedulerClock;
  /** The client's open transaction. The read is not part of it, but must not let it time out. */
  readonly transaction?: InteractiveTransaction | undefined;
}

export async function executeReadInSlices<T>(
  { shard, clock, transaction }: SlicedReadDependencies,
  read: (view: ReadView) => Steps<T>,
): Promise<T> {
  const nextSlice = schedulerOf(clock).join();
  let snapshot: Snapshot | undefined;
  const keepState = (): void => {
    snapshot = shard.pending === undefined ? shard.snapshot() : shard.tipSnapshot();
  };
  const execute = <R>(operation: (tx: Transaction) => R): Promise<R> =>
    transaction?.holdsWrites === true ? shard.executeNow(operation) : shard.execute(operation);
  try {
    const { view, steps, first } = await execute((tx) => {
      const resumable = new ResumableView(tx);
      const started = read(resumable);
      const step = runSlice(started, clock);
      resumable.pause();
      if (step.done !== true) tx.onApplied(keepState);
      return { view: resumable, steps: started, first: step };
    });
    let step = first;
    while (step.done !== true) {
      await (transaction?.pause(nextSlice) ?? nextSlice());
      view.resume(must(snapshot));
      step = runSlice(steps, clock);
      view.pause();
    }
    return step.value;
  } finally {
    snapshot?.release();
  }
}
