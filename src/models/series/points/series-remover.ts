/** Removes all blocks of dropped series from a window. */
import type { Transaction } from "../../../shard/transaction.ts";
import { allBlockDurationsMask } from "../catalog/rows.ts";
import type { TimeWindowId } from "../catalog/rows.ts";
import { openStoredBlock, readBlocks, WindowBlockEditor } from "./block-rows.ts";
import { scanWindowSeries } from "./window-series.ts";
import type { OperationBudget, WindowTask } from "./window-task.ts";

const wholeWindow = { from: 0, to: Number.POSITIVE_INFINITY, spans: allBlockDurationsMask };

export class SeriesRemover implements WindowTask {
  readonly #window: TimeWindowId;
  readonly #seriesIds: Uint32Array;
  #next = 0;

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
    while (next < this.#seriesIds.length && budget.lookups > 0) {
      const seriesIds = this.#seriesIds.subarray(next);
      const { covered, found } = scanWindowSeries(tx, window, { seriesIds, budget });
      for (const { seriesId, rows } of found) {
        const blocks =
          rows?.map((row) => openStoredBlock(...row)) ??
          readBlocks(tx, { ...window, seriesId }, wholeWindow);
        for (const block of blocks) edit.remove(block);
        edit.forgetNewest(seriesId);
      }
      next += covered;
    }
    edit.finish();
    tx.onApplied(() => (this.#next = next));
    return next === this.#seriesIds.length;
  }
}
