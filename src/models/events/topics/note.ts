/** What happened to an event, as its history and those who watch its topic are told. */
import type { Transaction } from "../../../shard/transaction.ts";
import type { PartitionOwner } from "./partition.ts";

/** The end of an attempt. */
export interface AttemptNote {
  /** `dead`: it failed, and was the last one. */
  readonly kind: "acknowledged" | "failed" | "postponed" | "dead";
  readonly group: string;
  readonly attempt: number;
  /** When a handler got the event; absent if that is not known. */
  readonly startedAt?: number | undefined;
  /** The id of the subscription. */
  readonly member?: string | undefined;
  readonly error?: string | undefined;
  /** When it may be delivered again. */
  readonly nextAt?: number | undefined;
}

export type Note =
  | AttemptNote
  | { readonly kind: "cancelled" }
  | { readonly kind: "moved"; readonly from: number; readonly to: number }
  /** Of a dead letter. */
  | { readonly kind: "redriven" | "purged"; readonly group: string };

/** With the time at which it happened, Unix ms. */
export type TimedNote = Note & { readonly time: number };

export interface Noted {
  readonly topic: PartitionOwner;
  /** Its Event message. */
  readonly event: Uint8Array;
  readonly note: Note;
}

/** Where operations on events leave their notes. */
export interface Notes {
  note(tx: Transaction, noted: Noted): void;
}

/** Of an event that was due at `from`: it is moved to `to`, or else cancelled. */
export function changeNote(from: number, to: number | undefined): Note {
  return to === undefined ? { kind: "cancelled" } : { kind: "moved", from, to };
}
