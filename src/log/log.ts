/**
 * The Log: the only thing that makes a write durable. A log is a dense sequence of records (1, 2,
 * 3, ...). Backends: segments/ (files), memory/ (tests, open(":memory:")), jetstream/ (replicated).
 * test/contracts/log-contract.ts holds every backend to what is said here.
 *
 *        trim(before)            durable            in flight
 *   ┌──────────┬──────────────────────┬───────────────────┐
 *   1       first                   head              head + n
 *
 * - Several appends may be in flight, up to `inFlightMax`; they become durable in order.
 * - The first append that fails fails every later one that is in flight, and the log is "broken":
 *   each further append is refused with the first failure's error until `recover()` succeeds. A
 *   record whose append failed is not in the log after recover() resolved, and never comes back.
 * - An append whose outcome is unknown (a cluster's time-out) is resolved by reading the tail back,
 *   never by sending again blindly: the promise settles only when the outcome is known.
 * - Corruption in the middle is a CORRUPTION error that names file (or stream) and offset; it is
 *   never skipped. A torn tail left by a crash is cut when the log is opened.
 */
import type { Epoch, LogIndex } from "../base/ids.ts";

/**
 * A record read from the log. `body` holds the mutations (mutation-codec.ts) and must not be
 * retained.
 */
export interface LogRecord {
  readonly index: LogIndex;
  /** The shard time at which the record was sealed, in Unix ms. */
  readonly time: number;
  readonly epoch: Epoch;
  readonly body: Uint8Array;
}

/**
 * A record to append. Its body is the concatenated chunks, which must not change until the append
 * settles.
 */
export interface LogRecordToAppend {
  readonly index: LogIndex;
  readonly time: number;
  readonly epoch: Epoch;
  readonly chunks: readonly Uint8Array[];
  /** The CRC-32 of each chunk for which it is already known. */
  readonly checksums?: readonly (number | undefined)[] | undefined;
}

export interface LogStats {
  readonly firstIndex: LogIndex;
  readonly headIndex: LogIndex;
  readonly bytes: number;
  /** Names of the segment files, or of the stream. */
  readonly segments: readonly string[];
  /** The number of entries in the in-memory seek index, or 0 if the backend has none. */
  readonly indexEntries: number;
  /** The number of fsyncs or quorum acknowledgements so far. */
  readonly syncCount: number;
}

export interface Log {
  /** Largest body an append may have, in bytes. A larger one is TOO_LARGE. */
  readonly bodyBytesMax: number;
  /**
   * The preferred maximum size of a batch, for backends where larger records are more expensive.
   */
  readonly batchBytesMax?: number;
  /** How many appends may be in flight at once. */
  readonly inFlightMax: number;
  /** Oldest index that can be read; head + 1 when the log is empty. */
  readonly first: LogIndex;
  /** Newest durable index; 0 when nothing was ever appended. */
  readonly head: LogIndex;
  /** Time and epoch of the newest durable record (0 when there is none), kept across trim. */
  readonly headTime: number;
  readonly headEpoch: Epoch;
  /**
   * Appends one record; `index` must be the one after the last append. Resolves when it is durable
   * (in fsync-mode periodic: when it is written). Rejects with DISK_FULL, IO, FENCED, UNAVAILABLE.
   */
  append(record: LogRecordToAppend): Promise<void>;
  /**
   * Resolves when every record up to the head would survive a power loss. In fsync-mode periodic an
   * append does not promise that, so call this before writing data that must not get ahead of the
   * log.
   */
  sync(): Promise<void>;
  /**
   * The durable records from `from` to the head at the time of the call, in order.
   * Throws OUT_OF_RANGE when `from` was trimmed, CORRUPTION when a checksum fails.
   */
  read(from: LogIndex): AsyncIterable<LogRecord>;
  /**
   * Deletes the records before `before`. A backend may keep some, such as the rest of a segment
   * file.
   */
  trim(before: LogIndex): Promise<void>;
  /** Makes a broken log accept appends at head + 1 again. If this rejects, the log stays broken. */
  recover(): Promise<void>;
  /**
   * Registers a listener that is called with the duration in ms whenever appends become durable.
   */
  onSync(listener: (durationMs: number) => void): void;
  stats(): Promise<LogStats>;
  /** Waits for appends in flight, syncs, and releases all resources. */
  close(): Promise<void>;
}
