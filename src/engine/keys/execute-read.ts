/** Runs a long read like Shard.execute(). After its first time slice, it continues on a snapshot. */
import { must } from "../../base/assert.ts";
import type { Steps } from "../../base/steps.ts";
import { runSlice } from "../../ports/run-slice.ts";
import { schedulerOf } from "../../ports/scheduler.ts";
import type { SchedulerClock } from "../../ports/scheduler.ts";
import type { Shard } from "../../shard/shard.ts";
import type { ReadView, Snapshot } from "../../store/base-tree.ts";
import { ResumableView } from "../../store/resumable-view.ts";

export async function executeReadInSlices<T>(
  { shard, clock }: { readonly shard: Shard; readonly clock: SchedulerClock },
  read: (view: ReadView) => Steps<T>,
): Promise<T> {
  const nextSlice = schedulerOf(clock).join();
  let snapshot: Snapshot | undefined;
  const keepState = (): void => {
    snapshot = shard.pending === undefined ? shard.snapshot() : shard.tipSnapshot();
  };
  try {
    const { view, steps, first } = await shard.execute((tx) => {
      const resumable = new ResumableView(tx);
      const started = read(resumable);
      const step = runSlice(started, clock);
      resumable.pause();
      if (step.done !== true) tx.onApplied(keepState);
      return { view: resumable, steps: started, first: step };
    });
    let step = first;
    while (step.done !== true) {
      await nextSlice();
      view.resume(must(snapshot));
      step = runSlice(steps, clock);
      view.pause();
    }
    return step.value;
  } finally {
    snapshot?.release();
  }
}
