/**
 * Manages the temporary files of sort and group stages: `<data directory>/spill-N.tmp`. A file is
 * deleted when its query ends, or at the next start after a crash. The files are never synced.
 *
 *   block   CRC-32 of the bytes u32, bytes
 *
 * The files never use the disk space that writes need; see #checkFreeSpace().
 */
import { crc32 } from "node:zlib";
import { CronosError, toCronosError } from "../../base/errors.ts";
import type { SpillFile } from "../../mql/query-context.ts";
import type { Disk, FileWriter } from "../../ports/disk.ts";
import type { EngineSettings } from "./settings.ts";

const fileName = /^spill-\d+\.tmp$/;
const CHECKSUM_BYTES = 4;
/** The number of bytes that may be written between two checks of the free space. */
const SPACE_CHECK_BYTES = 1024 * 1024;
/** The largest fraction of the disk that is reserved for writes. It matters only on small disks. */
const KEPT_PART_MAX = 1 / 2;
/**
 * The disk space reserved per memtable byte. Rows take twice their size in the store, plus their
 * size in the log.
 */
const MEMTABLE_FACTOR = 4;

export interface SpillDependencies {
  readonly disk: Disk;
  readonly settings: Pick<EngineSettings, "diskReserveBytes" | "memtableBytes">;
  readonly warn: (message: string) => void;
}

export class SpillFileManager {
  readonly #path: string;
  readonly #deps: SpillDependencies;
  readonly #open = new Set<SpillFile>();
  readonly #removals = new Set<Promise<void>>();
  #number = 0;
  /** The number of bytes that may be written before the free space is checked again. */
  #allowedBytes = 0;

  private constructor(path: string, deps: SpillDependencies) {
    this.#path = path;
    this.#deps = deps;
  }

  /** Deletes leftover spill files. The caller must hold the directory's lock. */
  static async open(path: string, deps: SpillDependencies): Promise<SpillFileManager> {
    const files = new SpillFileManager(path, deps);
    for (const name of await deps.disk.list(path)) {
      if (fileName.test(name)) await files.#remove(`${path}/${name}`);
    }
    return files;
  }

  create(): SpillFile {
    this.#allowedBytes = 0;
    const path = `${this.#path}/spill-${++this.#number}.tmp`;
    const writer = withCronosErrors(() => this.#deps.disk.openWriter(path));
    let size = 0;
    const file: SpillFile = {
      append: (block) => {
        const position = size;
        const bytes = withChecksum(block);
        withCronosErrors(() => {
          this.#checkFreeSpace(bytes.length);
          writer.write(bytes, position);
        });
        size += bytes.length;
        return position;
      },
      read: (position, length) => {
        // Refuse to use a closed file, because its descriptor may now belong to another file.
        if (!this.#open.has(file)) throw new CronosError("CLOSED", `File ${path} was closed`);
        return withCronosErrors(() => readBlock(writer, { path, position, length }));
      },
      close: () => {
        if (!this.#open.delete(file)) return;
        writer.close();
        const removal = this.#remove(path).finally(() => this.#removals.delete(removal));
        this.#removals.add(removal);
      },
    };
    this.#open.add(file);
    return file;
  }

  /**
   * Throws DISK_FULL well before the free space reaches the reserve at which writes are refused.
   */
  #checkFreeSpace(bytes: number): void {
    if (bytes > this.#allowedBytes) {
      const { disk, settings } = this.#deps;
      const { freeBytes, totalBytes } = disk.spaceSync(this.#path);
      const wanted = 2 * settings.diskReserveBytes + MEMTABLE_FACTOR * settings.memtableBytes;
      const keptBytes = Math.min(wanted, totalBytes * KEPT_PART_MAX);
      if (freeBytes - bytes < keptBytes) throw diskFullError(this.#path, freeBytes, keptBytes);
      this.#allowedBytes = Math.min(freeBytes - keptBytes, bytes + SPACE_CHECK_BYTES);
    }
    this.#allowedBytes -= bytes;
  }

  async #remove(path: string): Promise<void> {
    try {
      await this.#deps.disk.remove(path);
    } catch (error) {
      this.#deps.warn(`Cannot remove the temporary file ${path}: ${toCronosError(error).message}`);
    }
  }

  /** Deletes the files of cursors that are still open, and waits for all deletions to finish. */
  async close(): Promise<void> {
    for (const file of this.#open) file.close();
    await Promise.all(this.#removals);
  }
}

function withChecksum(block: Buffer): Buffer {
  const bytes = Buffer.allocUnsafe(CHECKSUM_BYTES + block.length);
  bytes.writeUInt32LE(crc32(block), 0);
  block.copy(bytes, CHECKSUM_BYTES);
  return bytes;
}

interface BlockLocation {
  readonly path: string;
  readonly position: number;
  readonly length: number;
}

function readBlock(file: FileWriter, { path, position, length }: BlockLocation): Buffer {
  const bytes = Buffer.allocUnsafe(CHECKSUM_BYTES + length);
  const block = bytes.subarray(CHECKSUM_BYTES);
  const isWhole = file.read(bytes, position) === bytes.length;
  if (isWhole && bytes.readUInt32LE(0) === crc32(block)) return block;
  throw new CronosError(
    "CORRUPTION",
    `Temporary file ${path} of a query is damaged at offset ${position}: the checksum differs`,
    { details: { file: path, offset: position } },
  );
}

function diskFullError(path: string, freeBytes: number, keptBytes: number): CronosError {
  const free = Math.round(freeBytes / 2 ** 20);
  const kept = Math.round(keptBytes / 2 ** 20);
  return new CronosError(
    "DISK_FULL",
    `Query needs more temporary space in ${path}: ${free} MB are free, and ${kept} MB are ` +
      "reserved for writes. Free some space, create an index, or query less at a time",
  );
}

function withCronosErrors<T>(run: () => T): T {
  try {
    return run();
  } catch (error) {
    throw toCronosError(error);
  }
}
