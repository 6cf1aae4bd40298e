/**
 * Applies a replacing publish to a stored run. Such a run ignores the payloads of its events, so it
 * must be given the new input, or the publisher must learn that it was not.
 */
import { asBuffer } from "../../../base/as-buffer.ts";
import { INDEFINITE_DUE_TIME } from "../messages/schedule-time.ts";
import type { DecodedEvent } from "../messages/stored-event.ts";
import { isRunUnfinished, RUN_EVENT_TAG } from "../run-data/run-types.ts";
import type { RunOperation } from "./open-run.ts";
import { canMoveStart, setInput, setStart } from "./start-run.ts";

/**
 * Returns false if no run will get the event's payload. It must not publish, because the caller
 * still needs the outcome of its own publish.
 */
export function replaceStart(op: RunOperation, event: DecodedEvent): boolean {
  const run = op.find(event.id);
  if (run === undefined || event.meta[RUN_EVENT_TAG] !== undefined) return true;
  const { row } = run;
  // The 0.2.0 library may still read the input of an imported run from its document.
  if (row.documentSignals !== undefined) return true;
  // The event starts a new run if the finished one has expired by then.
  if (!isRunUnfinished(row)) return event.at > (row.expiresAt ?? Infinity);
  if (!canMoveStart(row) || row.steps > 0 || row.copying !== undefined) return false;
  setInput(run, { input: asBuffer(event.payload).toString() });
  if (row.key !== undefined) row.isKeyOutdated = true;
  // `keepTime` keeps the time of a held event, for example while the run waits for its key's slot.
  if (event.at < INDEFINITE_DUE_TIME) setStart(run, event.at);
  return true;
}
