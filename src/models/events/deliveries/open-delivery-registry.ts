/**
 * Keeps the open deliveries (assigned to a consumer, without an outcome and not requeued) and their
 * ids. An id is created on demand, because consumers in the database's own process do not need one.
 */
import type { Random } from "../../../ports/random.ts";
import {
  decodeDeliveryId,
  BATCH_ID_RANDOM_BYTES,
  encodeBatchDeliveryId,
  encodeDeliveryId,
  NO_SEQUENCE,
} from "../groups/delivery-id.ts";
import type { DeliveryIdFields } from "../groups/delivery-id.ts";
import type { Delivery } from "../groups/group.ts";
import type { Partition } from "../topics/partition.ts";
import { rowStampOf } from "./delivery-lookup.ts";
import { OpenEventIndex } from "./open-event-index.ts";

export class OpenDeliveryRegistry {
  /** The secret key that signs delivery ids. It is set when the model starts. */
  key: Buffer = Buffer.alloc(16);
  readonly #random: Random;
  readonly #all = new Set<Delivery>();
  readonly #byId = new Map<string, Delivery>();
  readonly #events = new OpenEventIndex(this.#all);
  #serial: number;

  constructor(random: Random) {
    this.#random = random;
    this.#serial = random.below(0x10000);
  }

  [Symbol.iterator](): Iterator<Delivery> {
    return this.#all.values();
  }

  add(delivery: Delivery): void {
    this.#all.add(delivery);
    this.#events.changed(delivery);
  }

  remove(delivery: Delivery): void {
    this.#all.delete(delivery);
    this.#events.changed(delivery);
    if (delivery.knownId !== undefined) this.#byId.delete(delivery.knownId);
  }

  find(id: string): Delivery | undefined {
    return this.#byId.get(id);
  }

  /** Returns the deliveries that may have an event with this offset. */
  withOffset(offset: number): readonly Delivery[] {
    return this.#events.withOffset(offset);
  }

  /** Verifies and decodes a delivery id, even if its delivery has ended. */
  decodeId(id: string): DeliveryIdFields | undefined {
    return decodeDeliveryId(this.key, id);
  }

  /** Gives the delivery the id under which its consumer already knows the event. */
  rename(delivery: Delivery, id: string): void {
    if (delivery.knownId !== undefined) this.#byId.delete(delivery.knownId);
    delivery.knownId = id;
    this.#byId.set(id, delivery);
  }

  assignId(delivery: Delivery): string {
    const id = this.#newId(delivery);
    if (delivery.isOpen) this.#byId.set(id, delivery);
    return id;
  }

  /**
   * Returns an id for each event of a delivery. Unlike a batch's id, these ids survive a restart.
   */
  singleIds({ group, spans, retries, attempt }: Delivery): string[] {
    const same = { topicId: group.topic.id, groupId: group.id, moves: group.moves, attempt };
    const idOf = ({ number }: Partition, sequence: number, offset: number): string => {
      const idFields = { partition: number, sequence, offset, serial: this.#serial };
      return encodeDeliveryId(this.key, { ...same, ...idFields });
    };
    const fired = spans.flatMap(({ at, span: { count, sequence, offset } }) => {
      return Array.from({ length: count }, (_, n) => idOf(at.partition, sequence + n, offset + n));
    });
    const retried = retries.map(({ at, retry }) => idOf(at.partition, NO_SEQUENCE, retry.offset));
    return [...fired, ...retried];
  }

  #newId(delivery: Delivery): string {
    const { group, events, spans, retries } = delivery;
    const [event] = events;
    const at = spans[0]?.at ?? retries[0]?.at;
    const sequences = spans.reduce((count, { span }) => count + span.count, retries.length);
    if (event === undefined || at === undefined || sequences > 1) {
      const origin = { topicId: group.topic.id, partition: at?.partition.number ?? 0 };
      return encodeBatchDeliveryId(this.key, origin, this.#random.bytes(BATCH_ID_RANDOM_BYTES));
    }
    this.#serial = (this.#serial + 1) & 0xffff;
    return encodeDeliveryId(this.key, {
      topicId: at.topicId,
      groupId: at.groupId,
      moves: group.moves,
      partition: at.partition.number,
      sequence: spans[0]?.span.sequence ?? NO_SEQUENCE,
      rowStamp: retries[0] && rowStampOf(retries[0]),
      offset: event.offset,
      attempt: delivery.attempt,
      serial: this.#serial,
    });
  }
}
