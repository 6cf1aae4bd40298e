/** Runs the library's long calls on keys and ordered maps in time slices, for a session. */
import { translateKeyErrorsInSteps } from "../keys/scope-errors.ts";
import type { SlicedKeyWrite } from "../keys/sliced-key-write.ts";
import { finishKeyCall } from "../keys/stepped-call.ts";
import type { SteppedKeyCall } from "../keys/stepped-call.ts";
import { startZMapRead } from "../keys/zmap-scope.ts";
import type { Session } from "./session.ts";
import { readKeysInSlices } from "./sliced-read.ts";
import type { KeyRead } from "./sliced-read.ts";
import { writeKeysInSlices } from "./sliced-write.ts";

/**
 * Later calls must not overtake a write, even if it is not awaited. So it pauses only if the caller
 * makes them wait (`mayPause`), or in a transaction, whose calls run one at a time.
 */
export function callKeyInSlices<T>(
  session: Session,
  call: SteppedKeyCall<T>,
  mayPause = !session.context.isAutocommit,
): T | Promise<T> {
  const { key } = call;
  if ("read" in call)
    return readNewest(session, (view, keys) =>
      translateKeyErrorsInSteps(key, call.read(view, keys)),
    );
  if (mayPause) return writeKeysInSlices(session, slicedWriteOf(call));
  const keys = session.keys();
  return session.write((tx) => finishKeyCall(tx, keys, call));
}

/** Works like callKeyInSlices(), for a caller whose later calls on the same key wait (key-turns.ts). */
export function callKeyOnShard<T>(session: Session, call: SteppedKeyCall<T>): T | Promise<T> {
  // Calls that span shards do not wait for a paused write.
  if ("read" in call || call.isShort === true) return callKeyInSlices(session, call);
  return writeKeysInSlices(session, { ...slicedWriteOf(call), delaysReads: true });
}

function slicedWriteOf<T>(call: Extract<SteppedKeyCall<T>, { write: unknown }>): SlicedKeyWrite<T> {
  return {
    keys: call.names,
    isRemoval: call.isRemoval,
    steps: (tx, keys) => translateKeyErrorsInSteps(call.key, call.write(tx, keys)),
  };
}

export function readZMapInSlices(
  session: Session,
  call: Parameters<typeof startZMapRead>[2],
): unknown {
  const space = session.zmap;
  return readNewest(session, (view) => startZMapRead(view, space, call));
}

/** A call of the library sees all earlier calls, even those that were not awaited. */
function readNewest<T>(session: Session, read: KeyRead<T>): T | Promise<T> {
  if (session.context.isAutocommit) session.seeNewest();
  return readKeysInSlices(session, read);
}
