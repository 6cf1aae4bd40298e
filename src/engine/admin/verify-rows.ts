/**
 * Detects corruption in rarely used rows by scanning the whole store. Every read verifies
 * checksums.
 */
import type { Key } from "../../base/key.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { TimeSliceCounter, nextStorageSlice } from "../../store/runs/slices.ts";

/**
 * Reads all rows in time slices. Each slice calls `view` again, so that no old snapshot stays
 * pinned. Resolves to false if `view` returns undefined before the scan ends. Rejects with
 * CORRUPTION if a row is damaged.
 */
export async function verifyAllRowsReadable(view: () => ReadView | undefined): Promise<boolean> {
  for (let from: Key | undefined = ""; from !== undefined; await nextStorageSlice()) {
    const rows = view();
    if (rows === undefined) return false;
    from = verifyRowsForTimeSlice(rows, from);
  }
  return true;
}

/** Reads rows for one time slice. Returns the key to resume from, or undefined at the end. */
export function verifyRowsForTimeSlice(rows: ReadView, from: Key): Key | undefined {
  const slices = new TimeSliceCounter();
  for (const [key, value] of rows.range(from, undefined)) {
    if (slices.isDone(value.length) && key !== from) return key;
  }
  return undefined;
}
