/** Follows the rows that hold a group's unfinished events; see key-order.ts. */
import type { Key } from "../../../base/key.ts";

export type RowKind = "retry" | "parked" | "dead";

export interface RowWatcher {
  /** The row is in the tip. */
  added(row: Key, kind: RowKind): void;
  removed(row: Key): void;
  /** Its event was taken for a delivery, and waits again. */
  returned(row: Key): void;
  /** Any number of rows may have changed. */
  invalidate(): void;
}

/** A group, as its queues see it. Only an ordered group has a watcher. */
export interface Watched {
  readonly order?: RowWatcher | undefined;
}
