/**
 * Finds the signals that waits have taken after losing a Promise.race(). A restart deletes the
 * history, and with it those signals.
 */
import { formatRunLabel } from "../../models/events/runs/run-errors.ts";
import { replayWithout } from "./dry-replay.ts";
import type { WorkflowExecution } from "./execution.ts";

/**
 * Returns the waits whose signals the function has not received, which go back to the inbox. One
 * that it has received may have had an effect, so it stays read, and causes a warning if it seems
 * unused.
 */
export async function findUnreceivedWaits(execution: WorkflowExecution): Promise<string[]> {
  const unreceived = execution.unreceivedSteps.filter(({ signal }) => signal !== undefined);
  const names = unreceived.map(({ name }) => name);
  await warnOfUnusedSignal(execution, new Set(names));
  return names;
}

async function warnOfUnusedSignal(execution: WorkflowExecution, unreceived: ReadonlySet<string>) {
  const { history, requested, session } = execution;
  // A wait can have lost a race only if another step ended while it was open.
  const overtaken = [...requested].flatMap(([name, received]) => {
    const { signal, sequence = 0 } = history.steps.get(name) ?? {};
    return signal !== undefined && sequence > received + 1 && !unreceived.has(name) ? [name] : [];
  });
  if (overtaken.length === 0) return;
  const { outcome } = await replayWithout(execution, overtaken);
  if (outcome === undefined || !("restart" in outcome)) return;
  const fact = `${formatRunLabel(session.run)} restarts without awaiting the signal that step "${overtaken[0]}" has taken`;
  session.worker.warnOnce("unused", `${fact}: use flow.select() instead of Promise.race()`);
}
