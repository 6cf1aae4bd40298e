/**
 * Runs a read of keys in time slices. The first slice reads the session's usual view, and most
 * reads end there. A longer read continues on a snapshot of the same state, at the same time of
 * expiry. In a transaction, a script or an EXEC, a read never pauses.
 */
import { finishSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { KeyOperationContext } from "../../models/keys/keys.ts";
import type { Clock } from "../../ports/clock.ts";
import { schedulerOf } from "../../ports/scheduler.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { ResumableView } from "../../store/resumable-view.ts";
import { runSlice } from "../keys/run-slice.ts";
import { connectionClosedError } from "./call-context.ts";
import type { SessionCallContext } from "./call-context.ts";
import type { Session } from "./session.ts";

export type KeyRead<T> = (view: ReadView, keys: KeyOperationContext) => Steps<T>;

/** Returns a promise only if the read needs more than one slice. */
export function readKeysInSlices<T>(session: Session, read: KeyRead<T>): T | Promise<T> {
  const { context } = session;
  if (!context.isAutocommit) return finishSteps(read(context.view(), session.keys()));
  const view = new ResumableView(context.view());
  const { space, now, watcher } = session.keys();
  const steps = read(view, { space, now, watcher });
  const step = runSlice(steps, watcher.sliceClock);
  if (step.done === true) return step.value;
  return continueOnSnapshot(context, { view, steps }, watcher.sliceClock);
}

async function continueOnSnapshot<T>(
  context: SessionCallContext,
  { view, steps }: { readonly view: ResumableView; readonly steps: Steps<T> },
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
