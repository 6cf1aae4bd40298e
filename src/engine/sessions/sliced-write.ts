/** Runs a session's write on keys in time slices. See docs/design/large-keys.md. */
import { finishSteps } from "../../base/steps.ts";
import type { SlicedKeyWrite, SlicedWriteCaller } from "../keys/sliced-key-writer.ts";
import { connectionClosedError } from "./call-context.ts";
import type { Session } from "./session.ts";

/**
 * Returns a promise only if the write needs more than one slice. In a transaction, it is one
 * operation. `room` returns a promise if the next slice must wait.
 */
export function writeKeysInSlices<T>(
  session: Session,
  write: SlicedKeyWrite<T>,
  room: SlicedWriteCaller["room"] = () => session.room(),
): T | Promise<T> {
  const { context } = session;
  if (!context.isAutocommit) {
    const keys = session.keys();
    return context.write((tx) => finishSteps(write.steps(tx, keys)));
  }
  const caller: SlicedWriteCaller = {
    keys: () => {
      if (context.isAbandoned) throw connectionClosedError();
      return session.keys();
    },
    write: (operation) => context.write(operation),
    room,
  };
  return session.slicedWriter.run(caller, write);
}
