/**
 * Reads rows for another shard, in pieces, while clients change them. It scans the rows once, and
 * follows the log to learn which of the scanned rows must be sent again. Only durable state is
 * sent. Applying all pieces in order gives the rows as of the last record that was read.
 */
import { assert } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { logIndex } from "../../base/ids.ts";
import type { Key } from "../../base/key.ts";
import type { LogRecord } from "../../log/log.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { TombstoneLimitedScan } from "../../store/tombstone-limited-scan.ts";

/**
 * The size limit for each of the two parts of a batch: rows that are resent because they changed,
 * and rows that are scanned for the first time. The last value may exceed it.
 */
const PART_BYTES = 512 * 1024;
/** The estimated overhead of a row, in addition to its value. */
const ROW_BYTES = 128;
/** The maximum number and total size of the log records that are read for one batch of rows. */
const READ_RECORDS = 4_096;
const READ_BYTES = 8 * 1024 * 1024;
/** Reading the log pauses while this many changes are waiting to be sent. */
const CHANGES_MAX = 16_384;
/**
 * To catch up, the sender should send twice as many bytes as clients write. When it falls this many
 * bytes behind that rate, it reports that the copy may never finish (`isOutrun`).
 */
const OUTRUN_BYTES = 4 * 1024 * 1024;

export type KeyRange = readonly [start: Key, end: Key];

/** Selects the rows of a data model that move to another shard. */
export interface MovingRowSelection {
  /** The key ranges that contain the moving rows, in ascending order. */
  readonly ranges: readonly KeyRange[];
  /**
   * The maximum number of rows in each part of a batch: those resent because they changed, and
   * those scanned for the first time.
   */
  readonly pieceRows: number;
  has(key: Key): boolean;
  /** Filters the rows by value. A changed row that is no longer accepted is sent as a deletion. */
  accepts?(key: Key, value: Uint8Array): boolean;
  /**
   * Returns the key at which the scan continues after a row that does not move. The default is the
   * next row.
   */
  skip?(key: Key): Key;
  /**
   * Given a range that was deleted on the source shard, returns the subranges that the target shard
   * must delete.
   */
  partsOf(deleted: KeyRange): readonly KeyRange[];
}

export interface CopyProgress {
  /** Whether every row has been sent once, and the log has been read up to the requested record. */
  readonly isScanned: boolean;
  /** Whether the scan is complete and no changed row is left to send. */
  readonly isLast: boolean;
  /** Whether clients write so fast that the copy may never finish. */
  readonly isOutrun: boolean;
}

type PieceRow = readonly [key: Key, value: Uint8Array | undefined];

export interface CopiedRowBatch extends CopyProgress {
  /** The ranges to delete before `rows` are written. */
  readonly deleted: readonly KeyRange[];
  /** The rows to write on the target. A row without a value is deleted. */
  readonly rows: readonly PieceRow[];
}

export function applyCopiedRowBatch(tx: Transaction, { deleted, rows }: CopiedRowBatch): void {
  for (const [start, end] of deleted) tx.deleteRange(start, end);
  for (const [key, value] of rows) {
    if (value === undefined) tx.delete(key);
    else tx.put(key, value);
  }
}

export class RowSender {
  readonly #shard: Shard;
  readonly #moving: MovingRowSelection;
  readonly #records: AsyncIterableIterator<LogRecord>;
  readonly #releaseLog: () => void;
  /** The key ranges that have not been scanned yet. */
  readonly #unread: KeyRange[];
  readonly #changed = new Set<Key>();
  readonly #deleted: KeyRange[] = [];
  #nextIndex: number;
  #owedBytes = 0;

  constructor(shard: Shard, moving: MovingRowSelection) {
    // Check that the ranges are in ascending order. Otherwise #wasScanned() would be wrong, and
    // changes to copied rows would be lost.
    const bounds = moving.ranges.flat();
    const ascend = bounds.every((key, at) => key >= (bounds[at - 1] ?? ""));
    assert(ascend, "The ranges of a move must be in ascending order");
    this.#shard = shard;
    this.#moving = moving;
    this.#unread = [...moving.ranges];
    this.#nextIndex = shard.durableIndex + 1;
    this.#records = shard.observe(logIndex(this.#nextIndex));
    this.#releaseLog = shard.holdLog(() => logIndex(this.#nextIndex));
  }

  /**
   * Returns the next batch of rows to send, reading the log at most up to the durable record
   * `until`. Throws OUT_OF_RANGE if the log has been trimmed too far.
   */
  async next(until: number): Promise<CopiedRowBatch> {
    assert(until <= this.#shard.durableIndex, "Only durable records may be copied");
    if (this.#changed.size + this.#deleted.length < CHANGES_MAX) await this.#readLog(until);
    const deleted = this.#deleted.splice(0, this.#moving.pieceRows);
    const rows: PieceRow[] = [];
    // Send rows only when no range deletion is left in the queue, because a deletion sent later
    // would remove newer rows on the target.
    if (this.#deleted.length === 0) {
      let bytes = this.#readChanged(rows);
      // Add scanned rows only if the changed rows left room, because two values of the maximum size
      // would not fit into one operation.
      if (bytes < 2 * PART_BYTES) bytes += this.#scan(rows);
      this.#owedBytes = Math.max(0, this.#owedBytes - bytes);
    }
    const isScanned = this.#unread.length === 0 && this.#nextIndex > until;
    const isLast = isScanned && this.#changed.size + this.#deleted.length === 0;
    return { deleted, rows, isScanned, isLast, isOutrun: this.#owedBytes > OUTRUN_BYTES };
  }

  close(): void {
    this.#releaseLog();
    this.#records.return?.().catch(() => {});
  }

  async #readLog(until: number): Promise<void> {
    const change = (key: Key, value?: Uint8Array): void => {
      if (!this.#moving.has(key)) return;
      this.#owedBytes += 2 * bytesOf(value);
      if (this.#wasScanned(key)) this.#changed.add(key);
    };
    const deleteRange = (start: Key, end: Key | undefined): void => {
      if (end === undefined || !this.#moving.has(start) || !this.#wasScanned(start)) return;
      this.#deleted.push(...this.#moving.partsOf([start, end]));
    };
    const last = Math.min(until, this.#nextIndex + READ_RECORDS);
    for (let bytes = 0; this.#nextIndex <= last && bytes < READ_BYTES;) {
      const { done, value: record } = await this.#records.next();
      if (done === true) throw new CronosError("UNAVAILABLE", "The copy was interrupted");
      assert(record.index === this.#nextIndex, "A copy must follow the log without a gap");
      await this.#shard.visitRecord(record, { put: change, delete: change, deleteRange });
      this.#nextIndex = record.index + 1;
      bytes += record.body.length;
    }
  }

  #wasScanned(key: Key): boolean {
    const [unread] = this.#unread;
    return unread === undefined || key < unread[0];
  }

  /** Adds changed rows with their current values. Returns their size. */
  #readChanged(rows: PieceRow[]): number {
    let bytes = 0;
    for (const key of this.#changed) {
      if (rows.length >= this.#moving.pieceRows || bytes >= PART_BYTES) break;
      this.#changed.delete(key);
      const value = this.#shard.durable.get(key);
      const isThere = value !== undefined && this.#moving.accepts?.(key, value) !== false;
      rows.push([key, isThere ? Buffer.from(value) : undefined]);
      bytes += key.length + bytesOf(value);
    }
    return bytes;
  }

  /** Adds rows that were never sent. Returns the size of the rows that it has read. */
  #scan(rows: PieceRow[]): number {
    const moving = this.#moving;
    let count = 0;
    let bytes = 0;
    const isFull = (): boolean => count >= moving.pieceRows || bytes >= PART_BYTES;
    while (this.#unread.length > 0 && !isFull()) {
      const [start, end] = this.#unread[0] as KeyRange;
      let next: Key | undefined;
      const scan = new TombstoneLimitedScan(start, end);
      for (const [key, value] of scan.rows(this.#shard.durable)) {
        count++;
        bytes += key.length + bytesOf(value);
        if (!moving.has(key)) next = moving.skip?.(key);
        else if (moving.accepts?.(key, value) !== false) rows.push([key, Buffer.from(value)]);
        if (isFull()) next ??= `${key}\0`;
        if (next !== undefined) break;
      }
      // Many deleted rows take as long as a full piece.
      if (scan.next !== undefined) count = moving.pieceRows;
      next ??= scan.next;
      assert(next === undefined || next > start, "A scan must advance");
      if (next === undefined || next >= end) this.#unread.shift();
      else this.#unread[0] = [next, end];
    }
    return bytes;
  }
}

function bytesOf(value: Uint8Array | undefined): number {
  return ROW_BYTES + (value?.length ?? 0);
}
