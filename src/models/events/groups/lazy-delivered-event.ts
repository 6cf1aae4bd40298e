/**
 * Represents an event that was sent to its consumer, without keeping its bytes in memory. Consumers
 * may hold many large events, and the server rarely needs them again, so it reads them from the
 * store on demand.
 */
import type { LocatedEventBytes } from "../messages/stored-event.ts";

export class LazyDeliveredEvent implements LocatedEventBytes {
  readonly partition: number;
  readonly offset: number;
  readonly createdAt: number;
  readonly size: number;
  readonly #read: (event: LocatedEventBytes) => Uint8Array;

  constructor(event: LocatedEventBytes, read: (event: LocatedEventBytes) => Uint8Array) {
    this.partition = event.partition;
    this.offset = event.offset;
    this.createdAt = event.createdAt;
    this.size = event.size ?? event.bytes.length;
    this.#read = read;
  }

  /** The encoded event, or an empty array if the event no longer exists. */
  get bytes(): Uint8Array {
    return this.#read(this);
  }
}
