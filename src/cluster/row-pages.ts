/**
 * A node's rows as pages, for a node that copies them. A page is a record like those of the log,
 * with its checksum: it deletes a range of keys and puts the rows that are there.
 *
 *   question   u32 bytes wanted, then the key that the page begins with
 *   answer     record: index = the first one that these rows need from the log
 *              time and chain = index and checksum of the newest record that the node has seen
 *                       (history.ts); 0 from earlier releases
 *              body   = deleteRange(start, next) or deleteToLast(start), put, put, ...
 *
 * Read from the base tree alone: it holds only what is durable, whoever leads, and nothing is kept
 * between two pages. A flush may be under way, so some rows may be newer; the log makes it right.
 */
import { CronosError } from "../base/errors.ts";
import { epoch, logIndex } from "../base/ids.ts";
import type { LogIndex } from "../base/ids.ts";
import { keyFromBytes, keyToBytes } from "../base/key.ts";
import type { Key } from "../base/key.ts";
import type { LogPlace } from "../log/jetstream/stream-tail.ts";
import { MutationArena } from "../log/mutation-arena.ts";
import { decodeMutations } from "../log/mutation-codec.ts";
import { decodeRecord, encodeRecordHeader } from "../log/record.ts";
import type { DecodedRecord } from "../log/record.ts";
import type { BaseTree, Row } from "../store/base-tree.ts";
import type { Memtable } from "../store/memtable.ts";

/** Bytes of rows in a page, unless its only row is larger. */
const PAGE_BYTES = 512 * 1024;

export function pageQuestion(start: Key): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(PAGE_BYTES);
  return Buffer.concat([bytes, keyToBytes(start)]);
}

/** The page that was asked for. Throws CORRUPTION when a row cannot be read. */
export function pageOf(base: BaseTree, question: Buffer, seen?: LogPlace): Buffer {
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
  /** The first record that is not whole in the rows. */
  readonly from: LogIndex;
  /** Where the next page begins; undefined: this was the last. */
  readonly next: Key | undefined;
  /** Bytes of keys and values. */
  readonly bytes: number;
}

/** Puts the rows of a page into `rows`. Throws CORRUPTION when it is not one. */
export function readPage(page: Buffer, rows: Memtable): RowPage {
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

/** The newest record that the rows of the page may have. Throws CORRUPTION. */
export function historyOfPage(page: Buffer): LogPlace | undefined {
  const { record, chain } = decodePage(page);
  return record.time === 0 ? undefined : { index: record.time, crc: chain };
}

function decodePage(page: Buffer): DecodedRecord {
  const decoded = decodeRecord(page, 0, page.length);
  if (decoded.kind === "record") return decoded;
  const problem = decoded.kind === "bad" ? decoded.problem : decoded.kind;
  throw new CronosError("CORRUPTION", `Rows of another node cannot be read: ${problem}`);
}
