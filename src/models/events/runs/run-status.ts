/**
 * The part of a run's state that decides the replies of signalRun and cancelRun. An async transaction
 * computes those replies from it before its commit (engine/library/run-reply-predictor.ts).
 */
import type { RunAddress } from "../run-data/run-requests.ts";
import { isRunUnfinished } from "../run-data/run-types.ts";
import type { RunRow, RunStop } from "../run-data/run-types.ts";

/** Reads the status of a run. */
export interface RunStatusRequest extends RunAddress {
  /** Asks for `isSignalKnown`. */
  readonly signalId?: string | undefined;
  /** Asks for `isDeadChild`. */
  readonly child?: RunAddress | undefined;
}

/** An id that has no run. A publish with this id would be a duplicate. */
export interface UsedRunId {
  readonly state: "unknown";
}

export interface KnownRunStatus extends Pick<RunRow, "state" | "historyId" | "parent"> {
  readonly stop?: Omit<RunStop, "error" | "stack" | "lastStep" | "needsForce"> | undefined;
  /** The tags of the run's event. */
  readonly tags: Readonly<Record<string, string>>;
  /** Whether the run is so far only the plain event that will start it. */
  readonly isEventOnly?: boolean | undefined;
  /** Whether a cancellation must undo steps. */
  readonly mustUndo?: boolean | undefined;
  /** See isRepairable(). */
  readonly isRepairable?: boolean | undefined;
  /** Whether the run mirrors a document of 0.2.0, so that only a worker can end it. */
  readonly isImported?: boolean | undefined;
  /** Whether a step of the parent waits for the run. */
  readonly isAwaited?: boolean | undefined;
  readonly isSignalKnown?: boolean | undefined;
  /** Whether a step of this run has failed because `child` has. */
  readonly isDeadChild?: boolean | undefined;
}

/** The status of a run. It is undefined if the id is unused. @hidden */
export type RunStatus = KnownRunStatus | UsedRunId | undefined;

/** Returns a text that is equal for two statuses if they lead to the same replies. */
export function digestOfStatus(status: RunStatus): string {
  if (status === undefined || status.state === "unknown") return "unknown";
  const { historyId, isEventOnly = false, mustUndo, isRepairable, isImported } = status;
  const flags = [mustUndo, isRepairable, isImported, status.isAwaited, status.isSignalKnown];
  return `${digestOfState(status)} ${isEventOnly ? "event" : historyId} ${bitsOf(flags)}`;
}

/** Whether a change of a run's row may change a reply. Most steps and waits do not. */
export function changesStatus(before: RunRow | undefined, after: RunRow | undefined): boolean {
  if (before === undefined || after === undefined) return before !== after;
  return digestOfState(before) !== digestOfState(after) || before.hasUndo !== after.hasUndo;
}

function digestOfState(run: Pick<RunRow, "state" | "stop">): string {
  const { state = "none", isResumable, skipsUndo } = run.stop ?? {};
  const flags = bitsOf([isResumable, skipsUndo]);
  return `${isRunUnfinished(run) ? "unfinished" : run.state} ${state} ${flags}`;
}

function bitsOf(flags: readonly (boolean | undefined)[]): string {
  return flags.map((flag) => (flag === true ? "1" : "0")).join("");
}
