/**
 * Finds the events of a workflow's runs by run id. A run gets a new event whenever it wakes up or
 * begins to wait, so a scan of events can miss it, but its id stays.
 */
import type { ReadView } from "../../../store/base-tree.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import { isRunUnfinished } from "../run-data/run-types.ts";
import type { RunRow } from "../run-data/run-types.ts";
import { runRowsAfter } from "../runs/list-runs.ts";
import { RowBudget } from "../runs/run-keys.ts";
import { createLocationMatcher } from "./event-scan.ts";
import type { EventScanQuery, LocationScanRequest } from "./event-scan.ts";

/** The id of the last run that a scan has examined, if any. */
export interface RunScanCursor {
  readonly after?: string | undefined;
}

export interface RunScanRequest extends Omit<LocationScanRequest, "locations"> {
  readonly cursor: RunScanCursor;
  /** Runs that were started or retried after this time are left out, as are those that are stopping. */
  readonly cutoff: number;
  readonly locationsOf: (id: string) => readonly EventLocation[];
}

/** Works like scanEventSlice(). Returns the next cursor, or undefined if the scan is complete. */
export function scanRunSlice(
  tip: ReadView,
  scan: EventScanQuery,
  { cursor, cutoff, locationsOf, open, take }: RunScanRequest,
): RunScanCursor | undefined {
  const budget = new RowBudget();
  const matcher = createLocationMatcher(tip, scan, open);
  let { after } = cursor;
  for (const [id, row] of runRowsAfter(tip, scan.topic.id, after)) {
    if (row === undefined) return { after: id };
    for (const location of isActiveSince(row, cutoff) ? locationsOf(id) : []) {
      const found = matcher.find(location);
      if (found !== undefined && !take(found)) return { after };
    }
    after = id;
    budget.spend(id.length);
    if (budget.isSpent || matcher.isSliceOver()) return { after };
  }
  return undefined;
}

function isActiveSince(row: RunRow, time: number): boolean {
  return isRunUnfinished(row) && row.stop === undefined && (row.resumedAt ?? row.createdAt) <= time;
}
