/** The values of a stream's rows. docs/design/formats/keys.md has their layouts. */
import { asBuffer } from "../../../base/as-buffer.ts";
import { decodeLatin1 } from "../../../base/buffer-view.ts";
import type { Key } from "../../../base/key.ts";
import { readU48, writeU48 } from "../../../base/little-endian.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView, Row } from "../../../store/base-tree.ts";
import { rangeWithStops } from "../../../store/tombstone-limited-scan.ts";
import type { StreamIdRange, StreamId } from "./stream-id.ts";

/** The stream's part of the key's header. */
export interface StreamState {
  lastId: StreamId;
  /** The id of the first entry, or 0-0 if the stream is empty. */
  firstId: StreamId;
  /** The highest id that XDEL has removed. */
  maxDeletedId: StreamId;
  /**
   * The last id and entry count of the oldest closed block (a group of entries that is no longer
   * appended to). The count is 0 if there is none.
   */
  headLastId: StreamId;
  headCount: number;
  /**
   * The number of entries in the open block, which receives new entries. `openAdded` also counts
   * deleted ones.
   */
  openCount: number;
  openAdded: number;
  /** The bytes added to the open block, capped at the block size limit. */
  openBytes: number;
  entriesAdded: number;
  /** The next internal number to assign to a group or a consumer. */
  nextNumber: number;
}

export interface GroupState {
  readonly name: Key;
  readonly number: number;
  lastId: StreamId;
  /** The number of entries that the group has read, or -1 if that is unknown. */
  entriesRead: number;
  pending: number;
  consumers: number;
}

export interface Consumer {
  readonly name: Key;
  readonly number: number;
  /** The time at which the consumer was last seen, in Unix ms. */
  seenAt: number;
  pending: number;
}

/** An entry that was delivered and is not acknowledged. */
export interface PendingEntry {
  readonly id: StreamId;
  readonly consumer: Key;
  /** The time of the last delivery, in Unix ms. */
  readonly deliveredAt: number;
  readonly deliveries: number;
}

const STATE_BYTES = 86;
const newState = Buffer.alloc(STATE_BYTES);

export function decodeStreamState(state: Buffer): StreamState {
  const bytes = state.length === 0 ? newState : state;
  const ids = decodeLatin1(bytes, 0, 64);
  return {
    lastId: ids.slice(0, 16),
    firstId: ids.slice(16, 32),
    maxDeletedId: ids.slice(32, 48),
    headLastId: ids.slice(48),
    headCount: bytes.readUInt16LE(64),
    openCount: bytes.readUInt16LE(66),
    openAdded: bytes.readUInt16LE(68),
    entriesAdded: bytes.readDoubleLE(70),
    nextNumber: readU48(bytes, 78),
    openBytes: bytes.readUInt16LE(84),
  };
}

export function encodeStreamState(state: StreamState): Buffer {
  const bytes = Buffer.allocUnsafe(STATE_BYTES);
  bytes.write(state.lastId + state.firstId + state.maxDeletedId + state.headLastId, "latin1");
  bytes.writeUInt16LE(state.headCount, 64);
  bytes.writeUInt16LE(state.openCount, 66);
  bytes.writeUInt16LE(state.openAdded, 68);
  bytes.writeDoubleLE(state.entriesAdded, 70);
  writeU48(bytes, state.nextNumber, 78);
  bytes.writeUInt16LE(state.openBytes, 84);
  return bytes;
}

export function decodeEntryFields(row: Uint8Array): Buffer[] {
  const bytes = asBuffer(row);
  const fields: Buffer[] = [];
  for (let at = 0; at < bytes.length;) {
    const end = at + 4 + bytes.readUInt32LE(at);
    fields.push(bytes.subarray(at + 4, end));
    at = end;
  }
  return fields;
}

export function putEntryFields(tx: Transaction, row: Key, fields: readonly Uint8Array[]): void {
  const bytes = tx.reserve(
    row,
    fields.reduce((sum, field) => sum + 4 + field.length, 0),
  );
  let at = 0;
  for (const field of fields) {
    bytes.set(field, bytes.writeUInt32LE(field.length, at));
    at += 4 + field.length;
  }
}

export function decodeGroup(row: Uint8Array): GroupState {
  const bytes = asBuffer(row);
  return {
    name: decodeLatin1(bytes, 42, bytes.length),
    number: readU48(bytes, 0),
    lastId: decodeLatin1(bytes, 6, 22),
    entriesRead: bytes.readDoubleLE(22),
    pending: readU48(bytes, 30),
    consumers: readU48(bytes, 36),
  };
}

export function encodeGroup(group: GroupState): Buffer {
  const bytes = withName(42, group.name);
  writeU48(bytes, group.number, 0);
  bytes.write(group.lastId, 6, "latin1");
  bytes.writeDoubleLE(group.entriesRead, 22);
  writeU48(bytes, group.pending, 30);
  writeU48(bytes, group.consumers, 36);
  return bytes;
}

export function decodeConsumer(row: Uint8Array): Consumer {
  const bytes = asBuffer(row);
  return {
    name: decodeLatin1(bytes, 18, bytes.length),
    number: readU48(bytes, 0),
    seenAt: readU48(bytes, 6),
    pending: readU48(bytes, 12),
  };
}

export function encodeConsumer(consumer: Consumer): Buffer {
  const bytes = withName(18, consumer.name);
  writeU48(bytes, consumer.number, 0);
  writeU48(bytes, consumer.seenAt, 6);
  writeU48(bytes, consumer.pending, 12);
  return bytes;
}

export function decodePendingEntry(id: StreamId, row: Uint8Array): PendingEntry {
  const bytes = asBuffer(row);
  const consumer = decodeLatin1(bytes, 14, bytes.length);
  return { id, consumer, deliveredAt: readU48(bytes, 0), deliveries: bytes.readDoubleLE(6) };
}

export function encodePendingEntry(entry: PendingEntry): Buffer {
  const bytes = withName(14, entry.consumer);
  writeU48(bytes, entry.deliveredAt, 0);
  bytes.writeDoubleLE(entry.deliveries, 6);
  return bytes;
}

/**
 * Yields [id, value] for the rows whose key is `prefix` followed by an id in the range. Among many
 * deleted rows it yields undefined, so that the caller can pause.
 */
export function* scanRowsInIdRange(
  view: ReadView,
  prefix: Key,
  range: StreamIdRange,
): Generator<Row | undefined, void> {
  const { start, end, count, reverse = false } = range;
  if (start > end || count <= 0) return;
  const options = count < 2 ** 31 ? { reverse, limit: count } : { reverse };
  const span = { start: prefix + start, end: `${prefix}${end}\0` };
  for (const row of rangeWithStops(view, span, options)) {
    yield row && [row[0].slice(prefix.length), row[1]];
  }
}

function withName(at: number, name: Key): Buffer {
  const bytes = Buffer.allocUnsafe(at + name.length);
  bytes.write(name, at, "latin1");
  return bytes;
}
