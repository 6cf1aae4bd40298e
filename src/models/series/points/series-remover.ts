/** Removes all blocks of dropped series from a window. */
import type { Transaction } from "../../../shard/transaction.ts";
import { allBlockDurationsMask } from "../catalog/rows.ts";
import type { TimeWindowId } from "../catalog/rows.ts";
import { openStoredBlock, readCostOf, readLeadingBlocks, WindowBlockEditor } from "./block-rows.ts";
import { lowerBound } from "./bounds.ts";
import { scanWindowSeries } from "./window-series.ts";
import type { OperationBudget, WindowTask } from "./window-task.ts";

const restOfWindow = { to: Number.POSITIVE_INFINITY, spans: allBlockDurationsMask };

export class SeriesRemover implements WindowTask {
  readonly #window: TimeWindowId;
  readonly #seriesIds: Uint32Array;
  #next = 0;
  /** The offset before which the next series has no blocks left. */
  #from = 0;

  /** The ids must be in ascending order. */
  constructor(window: TimeWindowId, seriesIds: Uint32Array) {
    this.#window = window;
    this.#seriesIds = seriesIds;
  }

  get isDone(): boolean {
    return this.#next >= this.#seriesIds.length;
  }

  step(tx: Transaction, budget: OperationBudget): boolean {
    const window = this.#window;
    const edit = new WindowBlockEditor(tx, window);
    let next = this.#next;
    let from = this.#from;
    while (next < this.#seriesIds.length && budget.lookups > 0 && budget.bytes > 0) {
      const seriesIds = this.#seriesIds.subarray(next);
      const scan = scanWindowSeries(tx, window, { seriesIds, budget });
      const firstFrom = from;
      let { covered } = scan;
      from = 0;
      for (const { seriesId, rows } of scan.found) {
        const range = { ...restOfWindow, from: seriesId === seriesIds[0] ? firstFrom : 0 };
        const { blocks, end } =
          rows === undefined
            ? readLeadingBlocks(tx, { ...window, seriesId }, range)
            : { blocks: rows.map((row) => openStoredBlock(...row)), end: Infinity };
        for (const block of blocks) {
          edit.remove(block);
          if (rows === undefined) budget.bytes -= readCostOf(block.source);
        }
        edit.forgetNewest(seriesId);
        // Only the last series of a scan can be that large.
        if (end < Infinity) [covered, from] = [lowerBound(seriesIds, seriesId), end];
      }
      next += covered;
    }
    edit.finish();
    tx.onApplied(() => {
      this.#next = next;
      this.#from = from;
    });
    return next === this.#seriesIds.length;
  }
}
