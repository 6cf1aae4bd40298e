/** Divides long work into time slices that block the event loop for about 1 ms each. */
import { machineClock } from "../../ports/real-clock.ts";
import { nextUpkeepSlice } from "../../ports/scheduler.ts";

const sliceRows = 500;
const sliceBytes = 256 * 1024;

/** Counts rows and bytes to decide when to yield to the event loop. */
export class TimeSliceCounter {
  #rows = 0;
  #bytes = 0;

  /**
   * Counts one row, and returns whether the slice is over and the caller should await
   * nextStorageSlice().
   */
  isDone(bytes: number): boolean {
    this.#rows++;
    this.#bytes += bytes;
    if (this.#rows < sliceRows && this.#bytes < sliceBytes) return false;
    this.#rows = 0;
    this.#bytes = 0;
    return true;
  }
}

/** Resolves when work on data files may use its next time slice. */
export function nextStorageSlice(clock = machineClock): Promise<void> {
  return nextUpkeepSlice(clock, "reading or writing data files");
}
