/**
 * A copy of the running flush, for a store whose log is on other machines. A flush takes several
 * commits, so a crash leaves parts of transactions. The log completes them, and if that is lost
 * too, this file does. See docs/design/formats/base-tree.md.
 */
import { crc32 } from "node:zlib";
import { logIndex } from "../base/ids.ts";
import type { Key } from "../base/key.ts";
import type { Disk, DiskFile } from "../ports/disk.ts";
import { modifyFileAndSync, readWholeFile } from "../ports/whole-file.ts";
import type { BaseTree, Mutation } from "./base-tree.ts";
import { nextStorageSlice } from "./runs/slices.ts";

const PIECE = { bytes: 512 * 1024, rows: 4_000 };
/** With less space, the flush itself may need what its copy would take. */
const FREE_BYTES_MIN = 1024 * 1024 * 1024;
const HEADER_BYTES = 9;
const INDEX_BYTES = 6;
const CRC_BYTES = 4;
const kinds = { put: 0, delete: 1, deleteRange: 2, deleteToEnd: 3 } as const;
const noValue = new Uint8Array(0);

/** The applied index before and after a flush. */
interface FlushedRecords {
  readonly from: number;
  readonly to: number;
}

export class FlushJournal {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #path: string;

  constructor(disk: Disk, directory: string) {
    this.#disk = disk;
    this.#directory = directory;
    this.#path = `${directory}/flush`;
  }

  /** Never fails, because the flush must not depend on it. A repair reports the lack of a copy. */
  async save(mutations: Iterable<Mutation>, records: FlushedRecords): Promise<void> {
    try {
      if ((await this.#disk.freeBytes(this.#directory)) < FREE_BYTES_MIN)
        return await this.remove();
      await modifyFileAndSync(this.#disk, this.#path, (file) => writeAll(file, mutations, records));
      await this.#disk.syncDirectory(this.#directory);
    } catch {
      await this.remove();
    }
  }

  /** Ignores errors: a file that remains applies only to its own records of the cluster's log. */
  async remove(): Promise<void> {
    await this.#disk.remove(this.#path).catch(() => undefined);
  }

  /**
   * Finishes the tree's interrupted flush, if the file is an intact copy of it. The file is removed
   * even if it is not: after a repair, other records have the same indexes.
   */
  async complete(base: BaseTree): Promise<void> {
    if (!(await this.#disk.exists(this.#path))) return;
    await this.replay({ of: base, into: base });
    await this.#disk.remove(this.#path);
    await this.#disk.syncDirectory(this.#directory);
  }

  /**
   * Writes the interrupted flush of one tree into a tree with the same rows. Returns false if the
   * file is not an intact copy of such a flush.
   */
  async replay({ of, into }: { readonly of: BaseTree; readonly into: BaseTree }): Promise<boolean> {
    const { appliedIndex, wholeFrom = appliedIndex } = of;
    if (wholeFrom <= appliedIndex || !(await this.#disk.exists(this.#path))) return false;
    const bytes = await readWholeFile(this.#disk, this.#path);
    const crcAt = bytes.length - CRC_BYTES;
    if (crcAt < 2 * INDEX_BYTES || crc32(bytes.subarray(0, crcAt)) !== bytes.readUInt32LE(crcAt))
      return false;
    const to = bytes.readUIntLE(INDEX_BYTES, INDEX_BYTES);
    if (bytes.readUIntLE(0, INDEX_BYTES) !== appliedIndex || to < wholeFrom) return false;
    const body = bytes.subarray(2 * INDEX_BYTES, crcAt);
    await into.write({ [Symbol.iterator]: () => decodeMutations(body) }, logIndex(to));
    return true;
  }
}

async function writeAll(
  file: DiskFile,
  mutations: Iterable<Mutation>,
  records: FlushedRecords,
): Promise<void> {
  await file.truncate(0);
  let [position, crc] = [0, 0];
  for (const piece of encodePieces(mutations, records)) {
    crc = crc32(piece, crc);
    await file.write([piece], position);
    position += piece.length;
    await nextStorageSlice();
  }
  const trailer = Buffer.alloc(CRC_BYTES);
  trailer.writeUInt32LE(crc);
  await file.write([trailer], position);
}

/** Each piece is valid until the next one is requested. */
function* encodePieces(
  mutations: Iterable<Mutation>,
  { from, to }: FlushedRecords,
): Iterable<Buffer> {
  let buffer = Buffer.allocUnsafeSlow(PIECE.bytes);
  let at = buffer.writeUIntLE(to, buffer.writeUIntLE(from, 0, INDEX_BYTES), INDEX_BYTES);
  let rows = 0;
  for (const mutation of mutations) {
    const [kind, key, value] = partsOf(mutation);
    const end = at + HEADER_BYTES + key.length + value.length;
    if (end > buffer.length) buffer = Buffer.concat([buffer], end + PIECE.bytes);
    buffer[at] = kind;
    at = buffer.writeUInt32LE(value.length, buffer.writeUInt32LE(key.length, at + 1));
    buffer.set(value, at + buffer.write(key, at, "latin1"));
    at = end;
    if (++rows < PIECE.rows && at < PIECE.bytes) continue;
    yield buffer.subarray(0, at);
    at = rows = 0;
  }
  if (at > 0) yield buffer.subarray(0, at);
}

function partsOf(mutation: Mutation): readonly [kind: number, key: Key, value: Uint8Array] {
  if (mutation.kind === "put") return [kinds.put, mutation.key, mutation.value];
  if (mutation.kind === "delete") return [kinds.delete, mutation.key, noValue];
  if (mutation.end === undefined) return [kinds.deleteToEnd, mutation.start, noValue];
  return [kinds.deleteRange, mutation.start, Buffer.from(mutation.end, "latin1")];
}

function* decodeMutations(body: Buffer): IterableIterator<Mutation> {
  for (let at = 0; at < body.length;) {
    const kind = body[at];
    const valueAt = at + HEADER_BYTES + body.readUInt32LE(at + 1);
    const key = body.toString("latin1", at + HEADER_BYTES, valueAt);
    at = valueAt + body.readUInt32LE(at + 5);
    const value = body.subarray(valueAt, at);
    if (kind === kinds.put) yield { kind: "put", key, value };
    else if (kind === kinds.delete) yield { kind: "delete", key };
    else {
      const end = kind === kinds.deleteRange ? value.toString("latin1") : undefined;
      yield { kind: "deleteRange", start: key, end };
    }
  }
}
