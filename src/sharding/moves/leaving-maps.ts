/**
 * Reads the ordered maps that move to another shard, in pieces, while clients change them. A piece
 * has changes from the log since the beginning, and the next rows. Mutations are absolute: who has
 * applied all pieces in order has the maps as they are at the last record that was read.
 */
import { CronosError } from "../../base/errors.ts";
import { Fifo } from "../../base/fifo.ts";
import { logIndex } from "../../base/ids.ts";
import type { Key } from "../../base/key.ts";
import type { LogRecord } from "../../log/log.ts";
import { decodeMutations } from "../../log/mutation-codec.ts";
import { mapOfRow, mapOperations, ZSpace } from "../../models/zmap/rows.ts";
import type { Shard } from "../../shard/shard.ts";

/** Of the changes in a piece, and of its rows; one large value may come on top. */
const PART_ROWS = 1_024;
const PART_BYTES = 512 * 1024;
/** Of the log, which has much else, for one piece. */
const READ_RECORDS = 4_096;
const READ_BYTES = 8 * 1024 * 1024;

/** A value; the end of a range that is deleted; or undefined: the row is. */
export type MapChange = readonly [row: Key, what: Uint8Array | Key | undefined];

export interface MapPiece {
  readonly changes: readonly MapChange[];
  /** Nothing is left up to the record that was asked for. */
  readonly isLast: boolean;
}

export class LeavingMaps {
  readonly #shard: Shard;
  readonly #isLeaving: (namespaceId: number) => boolean;
  readonly #records: AsyncIterableIterator<LogRecord>;
  readonly #releaseLog: () => void;
  /** From the log, and in no piece yet. */
  readonly #changes = new Fifo<MapChange>();
  #nextIndex: number;
  #nextRow: Key | undefined = mapOperations.start;

  constructor(shard: Shard, isLeaving: (namespaceId: number) => boolean) {
    this.#shard = shard;
    this.#isLeaving = isLeaving;
    this.#nextIndex = shard.durableIndex + 1;
    this.#records = shard.observe(logIndex(this.#nextIndex));
    this.#releaseLog = shard.holdLog(() => logIndex(this.#nextIndex));
  }

  /** `until` is a durable record. Throws OUT_OF_RANGE if the log could not be kept so long. */
  async next(until: number): Promise<MapPiece> {
    if (this.#changes.size === 0) await this.#readLog(until);
    const changes: MapChange[] = [];
    let bytes = 0;
    while (changes.length < PART_ROWS && bytes < PART_BYTES) {
      const change = this.#changes.shift();
      if (change === undefined) break;
      changes.push(change);
      bytes += change[0].length + (change[1]?.length ?? 0);
    }
    // Two of the largest values would not fit into one operation.
    if (bytes < 2 * PART_BYTES) this.#readRows(changes);
    const isRead = this.#nextRow === undefined && this.#nextIndex > until;
    return { changes, isLast: isRead && this.#changes.size === 0 };
  }

  close(): void {
    this.#releaseLog();
    this.#records.return?.().catch(() => {});
  }

  async #readLog(until: number): Promise<void> {
    const note = (row: Key, what: MapChange[1]): void => {
      const id = mapOfRow(row);
      if (id === undefined || !this.#isLeaving(id)) return;
      this.#changes.push([row, typeof what === "object" ? Buffer.from(what) : what]);
    };
    const sink = {
      put: note,
      delete: (row: Key) => note(row, undefined),
      deleteRange: (start: Key, end: Key | undefined) => note(start, end ?? mapOperations.end),
    };
    const last = Math.min(until, this.#nextIndex + READ_RECORDS);
    for (let bytes = 0; this.#nextIndex <= last && bytes < READ_BYTES;) {
      const { done, value: record } = await this.#records.next();
      if (done === true) throw new CronosError("UNAVAILABLE", "Copying of ordered maps has ended");
      decodeMutations(record.body, sink);
      this.#nextIndex = record.index + 1;
      bytes += record.body.length;
    }
  }

  #readRows(changes: MapChange[]): void {
    let [rows, bytes] = [0, 0];
    while (this.#nextRow !== undefined && rows < PART_ROWS && bytes < PART_BYTES) {
      const start = this.#nextRow;
      this.#nextRow = undefined;
      for (const [row, value] of this.#shard.durable.range(start, mapOperations.end)) {
        rows++;
        const id = mapOfRow(row) as number;
        if (!this.#isLeaving(id)) {
          this.#nextRow = new ZSpace(id).end;
          break;
        }
        changes.push([row, Buffer.from(value)]);
        bytes += row.length + value.length;
        if (rows < PART_ROWS && bytes < PART_BYTES) continue;
        this.#nextRow = `${row}\0`;
        break;
      }
    }
  }
}
