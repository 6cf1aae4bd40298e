/**
 * Work on the blocks of one window, such as a delete. Several tasks share an operation and its
 * budget, so that many windows with few points need few commits.
 */
import type { Transaction } from "../../../shard/transaction.ts";
import { BLOCK_BYTES_PER_OPERATION } from "./block-rows.ts";

/** What an operation may still do. Tasks subtract what they use. */
export interface OperationBudget {
  /** Seeks in the store. */
  lookups: number;
  /** Points of blocks that are rewritten or removed. */
  points: number;
  /** Bytes of new blocks, and of those that are removed from a large series. */
  bytes: number;
}

export interface WindowTask {
  /** It changes only when the operation of a step is applied. */
  readonly isDone: boolean;
  /** Does as much as the budget allows, which takes at least one lookup. Returns true if that was all. */
  step(tx: Transaction, budget: OperationBudget): boolean;
}

export const LOOKUPS_PER_OPERATION = 64;
const POINTS_PER_OPERATION = 8192;

/** Advances the tasks in order, as far as one operation allows. */
export function stepWindowTasks(tx: Transaction, tasks: readonly WindowTask[]): void {
  const budget = {
    lookups: LOOKUPS_PER_OPERATION,
    points: POINTS_PER_OPERATION,
    bytes: BLOCK_BYTES_PER_OPERATION,
  };
  for (const task of tasks) {
    if (!task.step(tx, budget) || Math.min(budget.lookups, budget.points, budget.bytes) <= 0)
      return;
  }
}
