/** Removes all blocks of dropped series from a window. */
import type { Transaction } from "../../../shard/transaction.ts";
import { allBlockDurationsMask } from "../catalog/rows.ts";
import type { TimeWindowId } from "../catalog/rows.ts";
import { readBlocks, WindowBlockEditor } from "./block-rows.ts";
import { skipAbsentSeries } from "./window-series.ts";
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
    const left = this.#seriesIds.subarray(this.#next);
    const skipped = skipAbsentSeries(tx, window, { seriesIds: left, budget });
    const part = left.subarray(skipped, skipped + Math.max(1, budget.lookups));
    budget.lookups -= part.length;
    const edit = new WindowBlockEditor(tx, window);
    for (const seriesId of part) {
      for (const block of readBlocks(tx, { ...window, seriesId }, wholeWindow)) edit.remove(block);
      edit.forgetNewest(seriesId);
    }
    edit.finish();
    tx.onApplied(() => (this.#next += skipped + part.length));
    return skipped + part.length === left.length;
  }
}
