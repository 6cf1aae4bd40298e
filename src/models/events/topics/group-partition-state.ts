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
   * The sequence number before which the group no longer needs the log of fired events. Each
   * earlier event was acknowledged, skipped, or copied to its own row as a retry, a dead letter or
   * an event that waits for its key's limit.
   */
  readonly settledSequence: number;
  /** Returns `settledSequence` as stored in the view, or undefined if the view lacks the group. */
  settledSequenceIn(view: ReadView): number | undefined;
  /** The number of fired events that wait for a delivery or a retry. */
  readonly waiting: number;
  readonly groupId: number;
  /** What the partition's checkpoint must store, or undefined if no queued event is cancelled. */
  readonly cancelledCount: CancelledEventCount | undefined;
  /** Whether the group ends with its subscription. Retention does not wait for such a group. */
  readonly ephemeral: boolean;
  /** Returns the state of a fired event in this group. */
  whereIs(view: ReadView, event: FiredEventLocation): GroupEventState;
  /** Returns true only if whereIs() is "dead". After a seek, which may queue dead events, it never does. */
  isCertainlyDead(view: ReadView, offset: number): boolean;
  /** Stops further deliveries of the events that `tx` cancels. */
  cancel(tx: Transaction, events: readonly FiredEventLocation[]): void;
  /**
   * Rescheduling a fired event publishes it again, at `offset`. This makes a group that has
   * finished the original skip the new event, unless the original was before the group's start
   * position.
   */
  leaveOut(tx: Transaction, event: FiredEventLocation, offset: number): void;
  /**
   * Yields the stored rows of the group's events that wait for a retry or for their key's limit.
   */
  rowsIn(view: ReadView): Iterable<{ readonly offset: number; readonly value: Uint8Array }>;
  /** Yields the offsets of those rows in the newest state, without reading them. */
  offsetsWithRows(): Iterable<number>;
  /**
   * Returns whether any event in [offset, end) waits for a retry or for its key's limit, or is a
   * dead letter.
   */
  hasRowsIn(view: ReadView, offsets: { readonly offset: number; readonly end: number }): boolean;
  /**
   * Returns the group's stored copy of an event that waits for a retry or for its key's limit, or
   * undefined for any other event.
   */
  waitingEvent(view: ReadView, offset: number): WaitingEvent | undefined;
}

/**
 * The number of cancelled events in a group's queue. It applies only to the stored position that
 * has this number of settled events, after this number of seeks.
 */
export type CancelledEventCount = readonly [seeks: number, settled: number, cancelled: number];

export interface WaitingEvent {
  readonly event: Uint8Array;
  readonly createdAt: number;
}

/**
 * A fired event's offset, and its entry (`span`) in the log of fired events. `span` is undefined if
 * the event was cancelled or removed by retention.
 */
export interface FiredEventLocation {
  readonly span: FiredSpan | undefined;
  readonly offset: number;
}

/** An event's state in one group. "out" means delivered, and either running or buffered. */
export type GroupEventState = "ready" | "out" | "retrying" | "dead" | "acknowledged";
