/**
 * Tracks which models have rows that changed without their operations, so that only those are
 * rebuilt. On a follower these are the replicated writes, and on a leader the lost ones.
 */
import type { LogIndex } from "../base/ids.ts";
import type { DerivedState, WriteListener } from "./shard-options.ts";

export class ChangedModelTracker {
  /** For each model with a `rowPrefix`, the newest record that has changed its rows. */
  readonly #writtenAt = new Map<DerivedState, number>();

  /** Returns the listener that must get the writes for this model, if it needs them. */
  listenerFor(model: DerivedState): WriteListener | undefined {
    const { onWrite, rowPrefix } = model;
    if (rowPrefix === undefined) return onWrite;
    return (start, end, index) => {
      const isAfter = start > rowPrefix && !start.startsWith(rowPrefix);
      if (isAfter || (end !== undefined && end < rowPrefix)) return;
      this.add(model, index);
      onWrite?.(start, end, index);
    };
  }

  add(model: DerivedState, index: LogIndex): void {
    this.#writtenAt.set(model, Math.max(index, this.#writtenAt.get(model) ?? 0));
  }

  mayBeOutdated(model: DerivedState): boolean {
    return model.rowPrefix === undefined || this.#writtenAt.has(model);
  }

  /** Forgets the changes of the records up to `index`. */
  forget(index: LogIndex): void {
    for (const [model, newest] of this.#writtenAt)
      if (newest <= index) this.#writtenAt.delete(model);
  }
}
