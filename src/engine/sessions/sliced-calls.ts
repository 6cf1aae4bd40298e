/**
 * Runs the library's long calls on keys and ordered maps, for a session. Reads run in time slices.
 * A write is one operation, because later calls that do not await it must not overtake it.
 */
import { translateKeyErrorsInSteps } from "../keys/scope-errors.ts";
import { finishKeyCall } from "../keys/stepped-call.ts";
import type { SteppedKeyCall } from "../keys/stepped-call.ts";
import type { ZMapEntry, ZMapRange } from "../keys/zmap-api.ts";
import { readZMapEntries } from "../keys/zmap-scope.ts";
import type { Session } from "./session.ts";
import { readKeysInSlices } from "./sliced-read.ts";
import type { KeyRead } from "./sliced-read.ts";

export function callKeyInSlices<T>(session: Session, call: SteppedKeyCall<T>): T | Promise<T> {
  const { key } = call;
  if ("read" in call)
    return readNewest(session, (view, keys) =>
      translateKeyErrorsInSteps(key, call.read(view, keys)),
    );
  const keys = session.keys();
  return session.write((tx) => finishKeyCall(tx, keys, call));
}

export function readZMapInSlices(
  session: Session,
  range: ZMapRange,
): ZMapEntry[] | Promise<ZMapEntry[]> {
  const space = session.zmap;
  return readNewest(session, (view) => readZMapEntries(view, space, range));
}

/** A call of the library sees all earlier calls, even those that were not awaited. */
function readNewest<T>(session: Session, read: KeyRead<T>): T | Promise<T> {
  if (session.context.isAutocommit) session.seeNewest();
  return readKeysInSlices(session, read);
}
