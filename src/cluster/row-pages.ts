/**
 * Encodes a node's rows as pages for another node to copy. A page has the format of a log record,
 * including its checksum. It deletes a key range and then puts the rows of that range.
 *
 *   request    u32 page size in bytes, then the first key of the page
 *   response   index          the first record that these rows need from the log
 *              time, chain    index and checksum of the newest record that the node has seen
 *                             (newest-record-tracker.ts); 0 from earlier releases
 *              body           deleteRange(start, next) or deleteToLast(start), put, put, ...
 *
 * Pages are read only from the base tree, which contains only durable data, and no state is kept
 * between pages. A running flush may make some rows newer than `index`, which replaying the log
 * corrects.
 */
import { CronosError } from "../base/errors.ts";
import { epoch, logIndex } from "../base/ids.ts";
import type { LogIndex } from "../base/ids.ts";
import { keyFromBytes, keyToBytes } from "../base/key.ts";
import type { Key } from "../base/key.ts";
import type { RecordIndexAndCrc } from "../log/jetstream/stream-tail.ts";
import { MutationArena } from "../log/mutation-arena.ts";
import { decodeMutations } from "../log/mutation-codec.ts";
import { decodeRecord, encodeRecordHeader } from "../log/record.ts";
import type { DecodedRecord } from "../log/record.ts";
import type { BaseTree, Row } from "../store/base-tree.ts";
import type { Memtable } from "../store/memtable.ts";

/** The maximum size of the rows in a page. A single larger row gets a page of its own. */
const PAGE_BYTES = 512 * 1024;

export function encodePageRequest(start: Key): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(PAGE_BYTES);
  return Buffer.concat([bytes, keyToBytes(start)]);
}

/** Builds the requested page. Throws CORRUPTION if a row cannot be read. */
export function encodeRowPage(base: BaseTree, question: Buffer, seen?: RecordIndexAndCrc): Buffer {
  const bytesMax = question.readUInt32LE(0);
  const start = keyFromBytes(question.subarray(4));
  const index = logIndex(base.appliedIndex + 1);
  const rows: Row[] = [];
  let bytes = 0;
  let next: Key | undefined;
  for (const row of base.range(start, undefined)) {
    const [key, value] = row;
    if (rows.length > 0 && bytes + key.length + value.length > bytesMax) {
      next = key;
      break;
    }
    bytes += key.length + value.length;
    rows.push(row);
  }
  const arena = new MutationArena();
  arena.deleteRange(start, next);
  for (const [key, value] of rows) arena.put(key, value);
  const chunks = arena.chunks();
  const { index: time, crc } = seen ?? { index: 0, crc: 0 };
  const header = encodeRecordHeader({ index, time, epoch: epoch(0), chunks }, crc);
  return Buffer.concat([header.bytes, ...chunks]);
}

export interface RowPage {
  /** The index of the first log record whose writes may be missing from the page's rows. */
  readonly from: LogIndex;
  /** The first key of the next page, or undefined for the last page. */
  readonly next: Key | undefined;
  /** The encoded size of the page's rows. */
  readonly bytes: number;
}

/** Applies a page to `rows`. Throws CORRUPTION if the page is damaged. */
export function applyRowPage(page: Buffer, rows: Memtable): RowPage {
  const decoded = decodePage(page);
  const state: { next: Key | undefined } = { next: undefined };
  decodeMutations(decoded.record.body, {
    put: (key, value) => void rows.set(key, value),
    delete: (key) => void rows.set(key, null),
    deleteRange: (start, end) => {
      rows.deleteRange(start, end);
      state.next = end;
    },
  });
  return { from: decoded.record.index, next: state.next, bytes: decoded.record.body.length };
}

/**
 * Returns the index and checksum of the newest log record whose writes the page may include, if the
 * sender stated it. Throws CORRUPTION if the page is damaged.
 */
export function newestRecordOfPage(page: Buffer): RecordIndexAndCrc | undefined {
  const { record, chain } = decodePage(page);
  return record.time === 0 ? undefined : { index: record.time, crc: chain };
}

function decodePage(page: Buffer): DecodedRecord {
  const decoded = decodeRecord(page, 0, page.length);
  if (decoded.kind === "record") return decoded;
  const problem = decoded.kind === "bad" ? decoded.problem : decoded.kind;
  throw new CronosError("CORRUPTION", `Rows of another node cannot be read: ${problem}`);
}
