/**
 * Defines the interface through which partitions and event changes access a group's state in a
 * partition.
 */
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { FiredSpan } from "./due-span.ts";

/** A consumer group's state in one partition, which receives the events that fire there. */
export interface GroupPartitionState {
  /**
   * Receives ranges of fired events once they are durable, in the order of their sequence numbers.
   */
  offer(spans: readonly FiredSpan[]): void;
  /**
   * The sequence number before which all events are acknowledged or copied to retry, parked or dead
   * letter rows, or were skipped.
   */
  readonly settledSequence: number;
  /** The number of fired events that wait for a delivery or a retry. */
  readonly waiting: number;
  /** Whether the group ends with its subscription. Retention does not wait for such a group. */
  readonly ephemeral: boolean;
  /** Returns the state of a fired event in this group. */
  whereIs(view: ReadView, event: FiredEventLocation): GroupEventState;
  /** Stops further deliveries of an event that `tx` cancels. */
  cancel(tx: Transaction, event: FiredEventLocation): void;
  /**
   * Rescheduling a fired event publishes it again, at `offset`. This makes a group that has
   * finished the original skip the new event, unless the original was before the group's start
   * position.
   */
  leaveOut(tx: Transaction, event: FiredEventLocation, offset: number): void;
  /** Yields the rows of the group's retries and parked events. */
  rowsIn(view: ReadView): Iterable<{ readonly offset: number; readonly value: Uint8Array }>;
  /** Returns whether any event in [offset, end) is a retry, a parked event or a dead letter. */
  hasRowsIn(view: ReadView, offsets: { readonly offset: number; readonly end: number }): boolean;
  /** Returns the encoded event from its retry or parked row, or undefined if it has neither. */
  eventOfRow(view: ReadView, offset: number): Uint8Array | undefined;
}

/** The location of a fired event. `span` is undefined if the event was removed from its block. */
export interface FiredEventLocation {
  readonly span: FiredSpan | undefined;
  readonly offset: number;
}

/** An event's state in one group. "out" means delivered, and either running or buffered. */
export type GroupEventState = "ready" | "out" | "retrying" | "dead" | "acknowledged";
