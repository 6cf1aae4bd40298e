/** Runs a session's write on keys in time slices. See docs/design/large-keys.md. */
import { must } from "../../base/assert.ts";
import { toCronosError } from "../../base/errors.ts";
import { finishSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { Clock } from "../../ports/clock.ts";
import { runSlice } from "../../ports/run-slice.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import { isInternalError } from "../../shard/operation.ts";
import type { SlicedKeyWrite, SlicedWriteCaller } from "../keys/sliced-key-writer.ts";
import { abandonSteps, keysAtFixedTime } from "../keys/transaction-write.ts";
import { connectionClosedError } from "./call-context.ts";
import type { SessionCallContext } from "./call-context.ts";
import type { Session } from "./session.ts";
import { continueStepsInTransaction } from "./transaction-pauses.ts";

/**
 * Returns a promise only if the write needs more than one slice. In a script or an EXEC, it is one
 * operation. `room` returns a promise if the next slice must wait.
 */
export function writeKeysInSlices<T>(
  session: Session,
  write: SlicedKeyWrite<T>,
  { room, wasBlocked = false }: Pick<SlicedWriteCaller, "room" | "wasBlocked"> = {
    room: () => session.room(),
  },
): T | Promise<T> {
  const { context } = session;
  const { transaction } = context;
  if (context.isAtomic) return writeKeysAtOnce(session, write);
  if (transaction !== undefined) {
    const keys = keysAtFixedTime(session.keys());
    return writeInOpenTransaction(context, session.sliceClock, (tx) => write.steps(tx, keys));
  }
  const caller: SlicedWriteCaller = {
    keys: () => {
      if (context.isAbandoned) throw connectionClosedError();
      return session.keys();
    },
    write: (operation) => context.write(operation),
    room,
    wasBlocked,
  };
  return session.slicedWriter.run(caller, write);
}

export function writeKeysAtOnce<T>(session: Session, write: SlicedKeyWrite<T>): T {
  const keys = session.keys();
  return session.write((tx) => finishSteps(write.steps(tx, keys)));
}

/**
 * The transaction may receive another call while the write is paused. The write is then completed
 * first, so that the call sees all of it or, if it fails, nothing.
 */
export function writeInOpenTransaction<T>(
  context: SessionCallContext,
  sliceClock: Clock,
  write: (transaction: InteractiveTransaction) => Steps<T>,
): T | Promise<T> {
  const transaction = must(context.transaction);
  context.completePausedReads();
  const savepoint = context.longSavepoint();
  let steps: Steps<T> | undefined;
  const advance = (isLast: boolean): IteratorResult<undefined, T> => {
    transaction.completePausedWrite = undefined;
    try {
      context.throwIfEnded();
      return savepoint.write(() => {
        steps ??= write(transaction);
        if (isLast) return { done: true, value: finishSteps(steps) };
        const step = runSlice(steps, sliceClock);
        if (step.done !== true) transaction.indexWrites();
        return step;
      });
    } catch (error) {
      if (steps !== undefined) abandonSteps(steps);
      if (isInternalError(error)) transaction.end(toCronosError(error));
      savepoint.undo(error);
      throw error;
    }
  };
  const first = advance(false);
  if (first.done === true) return first.value;
  const onPause = (complete: () => void): void => {
    transaction.completePausedWrite = complete;
  };
  return continueStepsInTransaction(transaction, sliceClock, { advance, onPause });
}
