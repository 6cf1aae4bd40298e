/**
 * Remembers, for the open transactions of an exchange, the place that the first large message of
 * each had in the queue of the message allowance.
 */
import type { Envelope } from "./envelope.ts";

/** How the DataRequest of a commit or rollback begins: with the operation, as field 1. */
const endings = ["commit", "rollback"].map((operation) =>
  Buffer.from([0x0a, operation.length, ...Buffer.from(operation)]),
);

export class TransactionPlaces {
  /** The places by call, oldest first. */
  readonly #places = new Map<number, number>();

  /** The exchange's messages arrive in order, so all of them take its oldest transaction's place. */
  get oldest(): number | undefined {
    return this.#places.values().next().value;
  }

  keep(call: number, place: number): void {
    if (!this.#places.has(call)) this.#places.set(call, place);
  }

  /** Forgets the place of a transaction if the envelope ends it. */
  observe({ call, bytes }: Envelope): void {
    if (!this.#places.has(call)) return;
    if (endings.some((each) => each.equals(bytes.subarray(0, each.length)))) this.forget(call);
  }

  forget(call: number): void {
    this.#places.delete(call);
  }
}
