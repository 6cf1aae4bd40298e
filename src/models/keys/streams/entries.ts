/** The operations that change the entries of a stream, as in Redis 7. */
import { CronosError } from "../../../base/errors.ts";
import type { Key } from "../../../base/key.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { KeyCommandError, noSuchKeyMessage } from "../key-error.ts";
import { notifyKeyChanged } from "../keys.ts";
import type { KeyOperationContext } from "../keys.ts";
import {
  adjacentStreamId,
  STREAM_ID_BYTES,
  encodeStreamIdHalf,
  lowestStreamId,
  lowestStreamIdHalf,
} from "./stream-id.ts";
import type { StreamId } from "./stream-id.ts";
import { Stream } from "./stream.ts";
import type { StreamTrimOptions } from "./stream.ts";

/**
 * An entry is one row. A script or a transaction with removals could write a larger one, but no
 * operation could move it to another shard.
 */
const ENTRY_BYTES_MAX = 32 * 1024 * 1024;

export interface AddStreamEntryRequest {
  readonly key: Key;
  /**
   * A full id, or only its milliseconds to get the next sequence number, or undefined to use the
   * clock.
   */
  readonly id: Key | undefined;
  readonly fields: readonly Uint8Array[];
  readonly onlyIfExists?: boolean;
  readonly trim?: StreamTrimOptions | undefined;
  readonly blockEntries?: number;
}

/**
 * Implements XADD. Returns the new id, or undefined if `onlyIfExists` is set and the stream is
 * missing.
 */
export function* addEntry(
  tx: Transaction,
  keys: KeyOperationContext,
  entry: AddStreamEntryRequest,
): Steps<StreamId | undefined> {
  const { key, fields, trim, onlyIfExists = false } = entry;
  if (entry.id === lowestStreamId) {
    throw new KeyCommandError("ERR The ID specified in XADD must be greater than 0-0");
  }
  checkEntrySize(fields);
  const stream = onlyIfExists ? Stream.find(tx, keys, key) : Stream.open(tx, keys, key);
  if (stream === undefined) return undefined;
  const id = newId(stream, entry.id);
  stream.append(tx, { id, fields }, entry.blockEntries);
  const trimmed = trim === undefined ? 0 : yield* stream.trim(tx, trim);
  stream.save(tx, "xadd");
  if (trimmed > 0) notifyKeyChanged(tx, keys, { event: "xtrim", key });
  return id;
}

function checkEntrySize(fields: readonly Uint8Array[]): void {
  const bytes = fields.reduce((sum, field) => sum + field.length, 0);
  if (bytes <= ENTRY_BYTES_MAX) return;
  const text = `Stream entry must have at most ${ENTRY_BYTES_MAX} bytes: it has ${bytes}`;
  throw new CronosError("TOO_LARGE", text, { details: { bytes, bytesMax: ENTRY_BYTES_MAX } });
}

function newId({ state, now }: Stream, wanted: Key | undefined): StreamId {
  const next = adjacentStreamId(state.lastId, 1);
  if (next === undefined) {
    const text = "The stream has exhausted the last possible ID, unable to add more items";
    throw new KeyCommandError(`ERR ${text}`);
  }
  const lowest =
    wanted?.length === STREAM_ID_BYTES
      ? wanted
      : (wanted ?? encodeStreamIdHalf(now)) + lowestStreamIdHalf;
  const id = lowest > next ? lowest : next;
  if (wanted === undefined || id.startsWith(wanted)) return id;
  throw new KeyCommandError(
    "ERR The ID specified in XADD is equal or smaller than the target stream top item",
  );
}

/** Implements XDEL. Returns the number of deleted entries. */
export function* deleteEntries(
  tx: Transaction,
  stream: Stream,
  ids: readonly StreamId[],
): Steps<number> {
  const deleted = yield* stream.delete(tx, ids);
  if (deleted > 0) stream.save(tx, "xdel");
  return deleted;
}

/** Implements XTRIM. Returns the number of removed entries. */
export function* trimStream(
  tx: Transaction,
  stream: Stream | undefined,
  trim: StreamTrimOptions,
): Steps<number> {
  if (stream === undefined) return 0;
  const removed = yield* stream.trim(tx, trim);
  // Even if nothing is removed: BullMQ's check for stalled jobs trims, and otherwise only adds.
  tx.consume(0);
  if (removed > 0) stream.save(tx, "xtrim");
  return removed;
}

export interface SetStreamLastIdRequest {
  readonly key: Key;
  readonly id: StreamId;
  readonly entriesAdded: number | undefined;
  /** The new highest deleted id. The id 0-0 leaves it unchanged. */
  readonly maxDeletedId: StreamId;
}

/** Implements XSETID. */
export function* setStreamLastId(
  tx: Transaction,
  keys: KeyOperationContext,
  position: SetStreamLastIdRequest,
): Steps<void> {
  const stream = Stream.find(tx, keys, position.key);
  if (stream === undefined) throw new KeyCommandError(noSuchKeyMessage);
  const { state } = stream;
  const { id, entriesAdded = state.entriesAdded, maxDeletedId } = position;
  if (id < ((yield* stream.lastEntry())?.id ?? lowestStreamId))
    throw xsetidTooSmallError("ID", "the target stream top item");
  if (entriesAdded < stream.length)
    throw xsetidTooSmallError("entries_added", "the target stream length");
  stream.setLastId(tx, id);
  state.entriesAdded = entriesAdded;
  if (maxDeletedId !== lowestStreamId) state.maxDeletedId = maxDeletedId;
  stream.save(tx, "xsetid");
}

export function xsetidTooSmallError(argument: string, bound: string): KeyCommandError {
  return new KeyCommandError(`ERR The ${argument} specified in XSETID is smaller than ${bound}`);
}
