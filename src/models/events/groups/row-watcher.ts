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
  /** Calls `remove`, which reports the rows of cancelled events. There may be very many. */
  cancelling(remove: () => void): void;
  /** Called when the row's event was requeued after it had been taken for a delivery. */
  returned(row: Key): void;
  /** Called when any number of rows may have changed. */
  invalidate(): void;
}

/**
 * The part of a group through which its queues report changed rows. `order` is set only if the
 * group delivers each key's events in order.
 */
export interface GroupWithRowWatcher {
  readonly order?: EventRowWatcher | undefined;
}
