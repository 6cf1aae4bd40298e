/**
 * Gives one command access to a consumer group's consumers and pending entries. Each pending entry
 * has a row in the group's index and a row in its consumer's index, and is counted in both.
 */
import { CronosError } from "../../../base/errors.ts";
import { keyAfterPrefix, encodeKeyU48 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { forEachInSteps, StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { mapWithoutStops, rangeWithStops } from "../../../store/tombstone-limited-scan.ts";
import { copyRemainder } from "../hidden-collections.ts";
import { shortenLongName } from "../rows.ts";
import { fullStreamIdRange } from "./stream-id.ts";
import type { StreamIdRange, StreamId } from "./stream-id.ts";
import {
  decodeConsumer,
  decodeGroup,
  decodePendingEntry,
  encodeConsumer,
  encodeGroup,
  encodePendingEntry,
  scanRowsInIdRange,
} from "./stream-rows.ts";
import type { Consumer, GroupState, PendingEntry } from "./stream-rows.ts";
import type { Stream } from "./stream.ts";

export type GroupPosition = Pick<GroupState, "lastId" | "entriesRead">;

const noBytes = new Uint8Array(0);
/**
 * An upper bound on the rows of a consumer or pending entry, excluding names. These writes are
 * allowed on a full disk, because entries must be delivered before they can be trimmed.
 */
const DELIVERY_BYTES = 160;
/** The approximate size of the deletion of a pending entry's row. */
const PENDING_ROW_BYTES = 48;
/** A range delete slows down all reads until the next flush, so it must replace many deletions. */
const POINT_DELETES_MAX = 1_000;
const REWRITTEN_ROWS_MAX = 200_000;

export class ConsumerGroup {
  readonly stream: Stream;
  readonly state: GroupState;
  readonly #prefix: Key;
  /** The consumers that save() writes. */
  readonly #changed = new Map<Key, Consumer>();
  /** The reserved space that save() claims for the deliveries since the last save(). */
  #reserveBytes = 0;

  static find(stream: Stream, name: Key): ConsumerGroup | undefined {
    const row = stream.view.get(groupRow(stream, name));
    return row && new ConsumerGroup(stream, decodeGroup(row));
  }

  static all(stream: Stream): Steps<ConsumerGroup[]> {
    const prefix = groupRow(stream, "");
    const rows = rangeWithStops(stream.view, { start: prefix, end: keyAfterPrefix(prefix) });
    return mapWithoutStops(rows, ([, row]) => new ConsumerGroup(stream, decodeGroup(row)));
  }

  /** Creates a group, which is stored by save(). No other group may have this name. */
  static create(stream: Stream, name: Key, position: GroupPosition): ConsumerGroup {
    const number = stream.state.nextNumber++;
    return new ConsumerGroup(stream, { name, number, ...position, pending: 0, consumers: 0 });
  }

  private constructor(stream: Stream, state: GroupState) {
    this.stream = stream;
    this.state = state;
    this.#prefix = `${stream.prefix}r${encodeKeyU48(state.number)}`;
  }

  consumer(name: Key): Consumer | undefined {
    const changed = this.#changed.get(name);
    if (changed !== undefined) return changed;
    const row = this.stream.view.get(this.#consumerRow(name));
    return row && decodeConsumer(row);
  }

  consumers(): Steps<Consumer[]> {
    const prefix = this.#consumerRow("");
    const rows = rangeWithStops(this.stream.view, { start: prefix, end: keyAfterPrefix(prefix) });
    return mapWithoutStops(rows, ([, row]) => decodeConsumer(row));
  }

  /** Notes that the consumer was seen now, and creates it if necessary. */
  touchConsumer(tx: Transaction, name: Key): Consumer {
    const { stream } = this;
    const known = this.consumer(name);
    const consumer = known ?? { name, number: stream.state.nextNumber++, seenAt: 0, pending: 0 };
    consumer.seenAt = stream.now;
    this.#reserveBytes += DELIVERY_BYTES + 2 * name.length;
    this.#changed.set(name, consumer);
    if (known === undefined) {
      this.state.consumers++;
      this.save(tx, "xgroup-createconsumer");
    }
    return consumer;
  }

  /**
   * Implements XGROUP DELCONSUMER. Returns the number of pending entries deleted with the consumer.
   */
  *deleteConsumer(tx: Transaction, name: Key): Steps<number> {
    const consumer = this.consumer(name);
    if (consumer === undefined) return 0;
    const owned = this.#ownedBy(consumer);
    const count = consumer.pending;
    const kept = yield* this.#fewPendingOfOthers(consumer);
    if (kept !== undefined) {
      // A consumer that never acknowledges can have more entries than one operation may delete.
      const all = this.#pendingRow("");
      tx.deleteRange(all, keyAfterPrefix(all));
      const restoring = forEachInSteps(kept, (entry) => {
        tx.put(this.#pendingRow(entry.id), encodePendingEntry(entry));
        return entry.consumer.length;
      });
      if (kept.length > 0) yield* copyRemainder(tx, restoring);
    } else {
      yield* forEachInSteps(scanRowsInIdRange(tx, owned, fullStreamIdRange), (row) => {
        if (row !== undefined) tx.delete(this.#pendingRow(row[0]));
        return 0;
      });
    }
    if (count > 0) tx.deleteRange(owned, keyAfterPrefix(owned));
    tx.delete(this.#consumerRow(name));
    this.#changed.delete(name);
    this.state.consumers--;
    this.state.pending -= count;
    this.save(tx, "xgroup-delconsumer");
    return count;
  }

  pending(id: StreamId): PendingEntry | undefined {
    const row = this.stream.view.get(this.#pendingRow(id));
    return row && decodePendingEntry(id, row);
  }

  /**
   * Yields the pending entries in a range, for `consumer` or, by default, for the whole group. It
   * yields undefined among many deleted rows.
   */
  *pendingIn(range: StreamIdRange, consumer?: Consumer): Generator<PendingEntry | undefined, void> {
    const prefix = consumer === undefined ? this.#pendingRow("") : this.#ownedBy(consumer);
    for (const row of scanRowsInIdRange(this.stream.view, prefix, range)) {
      if (row === undefined) yield undefined;
      else if (consumer === undefined) yield decodePendingEntry(...row);
      else yield this.pending(row[0]) ?? damaged();
    }
  }

  /** Stores a pending entry, taking it from any previous consumer. The new consumer must exist. */
  putPending(tx: Transaction, entry: PendingEntry): void {
    const before = this.pending(entry.id);
    if (before?.consumer !== entry.consumer) {
      if (before !== undefined) this.#count(tx, before, -1);
      this.#count(tx, entry, 1);
    }
    tx.put(this.#pendingRow(entry.id), encodePendingEntry(entry));
    this.#reserveBytes += DELIVERY_BYTES + entry.consumer.length;
  }

  /** Removes an entry from the pending list. Returns whether it was pending. */
  deletePending(tx: Transaction, id: StreamId): boolean {
    const entry = this.pending(id);
    if (entry === undefined) return false;
    this.#count(tx, entry, -1);
    tx.delete(this.#pendingRow(id));
    return true;
  }

  /** Implements XGROUP DESTROY. */
  destroy(tx: Transaction): void {
    tx.delete(groupRow(this.stream, this.state.name));
    tx.deleteRange(this.#prefix, keyAfterPrefix(this.#prefix));
    this.stream.save(tx, "xgroup-destroy");
  }

  /**
   * Writes the changed consumers, the group and the stream's header, and queues the notification.
   */
  save(tx: Transaction, event?: string): void {
    for (const [name, each] of this.#changed) tx.put(this.#consumerRow(name), encodeConsumer(each));
    tx.put(groupRow(this.stream, this.state.name), encodeGroup(this.state));
    if (this.#reserveBytes > 0) tx.useReserve(this.#reserveBytes);
    if (!this.stream.isRestored)
      tx.consume(this.#reserveBytes + DELIVERY_BYTES + 2 * this.state.name.length);
    this.#reserveBytes = 0;
    this.stream.save(tx, event);
  }

  /**
   * Returns the pending entries of all other consumers, if writing them again costs less than
   * deleting those of `consumer` singly.
   */
  *#fewPendingOfOthers({ name, pending }: Consumer): Steps<PendingEntry[] | undefined> {
    const others = this.state.pending - pending;
    if (pending > 0 && others === 0) return [];
    let bytesLeft = (pending - others) * PENDING_ROW_BYTES;
    if (pending <= POINT_DELETES_MAX || bytesLeft <= 0) return undefined;
    const meter = new StepMeter();
    const kept: PendingEntry[] = [];
    for (const entry of this.pendingIn(fullStreamIdRange)) {
      if (meter.add(entry?.consumer.length ?? 0)) yield;
      if (entry === undefined || entry.consumer === name) continue;
      bytesLeft -= PENDING_ROW_BYTES + entry.consumer.length;
      if (bytesLeft <= 0 || kept.length === REWRITTEN_ROWS_MAX) return undefined;
      if (kept.push(entry) === others) break;
    }
    return kept;
  }

  #count(tx: Transaction, entry: PendingEntry, step: 1 | -1): void {
    const consumer = this.consumer(entry.consumer) ?? damaged();
    this.#changed.set(consumer.name, consumer);
    consumer.pending += step;
    this.state.pending += step;
    const row = this.#ownedBy(consumer) + entry.id;
    if (step === 1) tx.put(row, noBytes);
    else tx.delete(row);
  }

  #consumerRow(name: Key): Key {
    return `${this.#prefix}c${shortenLongName(name)}`;
  }

  #pendingRow(id: StreamId): Key {
    return `${this.#prefix}p${id}`;
  }

  #ownedBy({ number }: Consumer): Key {
    return `${this.#prefix}o${encodeKeyU48(number)}`;
  }
}

function groupRow({ prefix }: Stream, name: Key): Key {
  return `${prefix}g${shortenLongName(name)}`;
}

function damaged(): never {
  const text = "Cannot read a consumer group: its pending entries and consumers disagree";
  throw new CronosError("CORRUPTION", text);
}
