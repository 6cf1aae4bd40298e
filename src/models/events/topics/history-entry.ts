/**
 * Defines the notes that describe what happened to an event, for its history and for topic
 * watchers.
 */
import type { Transaction } from "../../../shard/transaction.ts";
import type { TopicInfoForPartition } from "./partition.ts";

/** A note about the outcome of one attempt. */
export interface AttemptHistoryEntry {
  /** The outcome. "dead" means that the last allowed attempt failed. */
  readonly kind: "acknowledged" | "failed" | "postponed" | "dead";
  readonly group: string;
  readonly attempt: number;
  /** The time at which a handler started the event, if it is known. */
  readonly startedAt?: number | undefined;
  /** The id of the subscription. */
  readonly member?: string | undefined;
  readonly error?: string | undefined;
  /** The time of the next attempt. */
  readonly nextAt?: number | undefined;
}

export type EventHistoryEntry =
  | AttemptHistoryEntry
  | { readonly kind: "cancelled" }
  | { readonly kind: "moved"; readonly from: number; readonly to: number }
  /** A dead letter was sent for delivery again ("redriven") or deleted ("purged"). */
  | { readonly kind: "redriven" | "purged"; readonly group: string };

/** A history entry together with its time in Unix ms. */
export type TimedEventHistoryEntry = EventHistoryEntry & { readonly time: number };

export interface EventWithHistoryEntry {
  readonly topic: TopicInfoForPartition;
  /** The encoded Event message. */
  readonly event: Uint8Array;
  readonly note: EventHistoryEntry;
}

/** Receives the history notes that operations on events produce. */
export interface HistoryRecorder {
  /** Returns false if the note was dropped, as further notes of the topic would be now. */
  note(tx: Transaction, noted: EventWithHistoryEntry): boolean;
}

/**
 * Returns the note for a reschedule from `from` to `to`, or for a cancellation if `to` is
 * undefined.
 */
export function createCancelOrRescheduleEntry(
  from: number,
  to: number | undefined,
): EventHistoryEntry {
  return to === undefined ? { kind: "cancelled" } : { kind: "moved", from, to };
}
