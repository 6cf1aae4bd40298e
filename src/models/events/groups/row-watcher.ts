/**
 * Defines how key-order.ts is notified of changes to a group's retries, parked events and dead
 * letters.
 */
import type { Key } from "../../../base/key.ts";

export type EventRowKind = "retry" | "parked" | "dead";

export interface EventRowWatcher {
  /** Called after the row was written, which may not be durable yet. */
  added(row: Key, kind: EventRowKind): void;
  removed(row: Key): void;
  /** Called when the row's event was requeued after it had been taken for a delivery. */
  returned(row: Key): void;
  /** Called when any number of rows may have changed. */
  invalidate(): void;
}

/** The part of a group that its queues use. Only an ordered group has a watcher. */
export interface GroupWithRowWatcher {
  readonly order?: EventRowWatcher | undefined;
}
