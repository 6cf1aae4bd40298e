/**
 * The parts of a consumer group that partitions and changes of events use: its position in the
 * partition.
 */
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { FiredSpan } from "./due-span.ts";

/** Receives what fires in a partition: the place of a consumer group in it. */
export interface FiredListener {
  /** The spans are durable; spans of one partition come in the order of their sequences. */
  offer(spans: readonly FiredSpan[]): void;
  /** Sequence before which everything is settled. */
  readonly settledSequence: number;
  /** Events that fired and wait to be delivered (again). */
  readonly waiting: number;
  /** Its group ends with a subscription: retention does not wait for it. */
  readonly ephemeral: boolean;
  /** The state of a fired event in its group. */
  whereIs(view: ReadView, event: FiredPlace): GroupEventState;
  /** The event was cancelled by `tx`: it is not delivered (again). */
  cancel(tx: Transaction, event: FiredPlace): void;
  /**
   * The event will come again, at another offset. The group is done with it, unless it only began
   * after it.
   */
  leaveOut(tx: Transaction, event: FiredPlace, offset: number): void;
  /** Events that have rows of their own: see retry-queue.ts. */
  rowsIn(view: ReadView): Iterable<{ readonly offset: number; readonly value: Uint8Array }>;
  /** Whether an event from `offset` to before `end` has such a row, or is a dead letter. */
  hasRowsIn(view: ReadView, offsets: { readonly offset: number; readonly end: number }): boolean;
  /** The event of such a row; undefined when there is none. */
  eventOfRow(view: ReadView, offset: number): Uint8Array | undefined;
}

/** A fired event; the span is undefined when only a retry row is left of it. */
export interface FiredPlace {
  readonly span: FiredSpan | undefined;
  readonly offset: number;
}

/** `out`: a delivery has it, which may be with a handler or in a buffer. */
export type GroupEventState = "ready" | "out" | "retrying" | "dead" | "acknowledged";
