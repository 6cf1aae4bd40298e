/**
 * Records the log's newest durable index in a separate file. If the newest segments are missing or
 * truncated, the rest of the log looks complete, and only this file reveals the loss.
 *
 * The file is called `end` and is in the segments' directory. It has 20 bytes, little-endian:
 *   0   8  "CRNSEND1"
 *   8   8  index of a record that was durable, as were all before it
 *   16  4  crc32 of the bytes from 0 to 16
 *
 * The file is overwritten after each sync of the log, before the records are acknowledged, and is
 * itself synced only when the log is closed. It therefore survives a process crash. After a power
 * loss it may lag behind the log, but it is never ahead. Segment headers record that the file
 * exists, so a copy of the log without it is also detected.
 */
import { crc32 } from "node:zlib";
import { systemErrorCode } from "../../base/any-realm.ts";
import { missingFileError } from "../../base/missing-file-error.ts";
import type { Disk, FileWriter } from "../../ports/disk.ts";
import { withReadOnlyFile } from "../../ports/whole-file.ts";

const magic = Buffer.from("CRNSEND1", "latin1");
const endBytes = 20;

/** Returns the path of the `end` file for the log in `directory`. */
export function logEndFilePath(directory: string): string {
  return `${directory}/end`;
}

/**
 * Returns the newest index known to be durable, 0 if the file is invalid, or undefined if it is
 * missing.
 */
export async function readLogEndIndex(disk: Disk, directory: string): Promise<number | undefined> {
  const path = logEndFilePath(directory);
  if (!(await disk.exists(path))) return undefined;
  return withReadOnlyFile(disk, path, async (file) => {
    const bytes = Buffer.alloc(endBytes);
    const count = await file.read(bytes, 0);
    // A full disk, or a power loss during creation, may have left the file incomplete.
    if (count < endBytes || !bytes.subarray(0, 8).equals(magic)) return 0;
    return crc32(bytes.subarray(0, 16)) === bytes.readUInt32LE(16) ? readIndex(bytes) : 0;
  });
}

function readIndex(bytes: Buffer): number {
  return Number(bytes.readBigUInt64LE(8));
}

/**
 * The actual end of a log, and whether its newest segment's header says that an `end` file exists.
 */
export interface ObservedLogEnd {
  readonly directory: string;
  /** The path of the newest segment. */
  readonly file: string;
  readonly index: number;
  readonly hasEnd: boolean;
}

/**
 * Throws CORRUPTION if the log once had records after `found`. `known` is the result of
 * readLogEndIndex().
 */
export function checkLogNotTruncated(known: number | undefined, found: ObservedLogEnd): void {
  const missing = describeMissingLogEnd(known, found);
  if (missing === undefined) return;
  throw missingFileError(missing, found.file, { isRepairable: true });
}

/** Describes the loss if records or the `end` file are missing. Returns undefined otherwise. */
export function describeMissingLogEnd(
  known: number | undefined,
  found: ObservedLogEnd,
): string | undefined {
  const { index, directory, hasEnd } = found;
  const state = `Log ends at record ${index}, in ${found.file}`;
  if (known === undefined) {
    const file = logEndFilePath(directory);
    return hasEnd ? `${state}, and ${file}, which marks the end of the log, is missing` : undefined;
  }
  return known > index ? `${state}, but had records up to ${known}` : undefined;
}

/** Writes the `end` file while the log is open. */
export class LogEndFile {
  readonly #disk: Disk;
  readonly #path: string;
  readonly #writer: FileWriter | undefined;
  readonly #bytes = Buffer.alloc(endBytes);

  private constructor(disk: Disk, path: string, writer?: FileWriter) {
    this.#disk = disk;
    this.#path = path;
    this.#writer = writer;
    magic.copy(this.#bytes);
  }

  /**
   * Opens or durably creates the file. If a full disk prevents that, the returned object writes
   * nothing.
   */
  static async open(disk: Disk, directory: string): Promise<LogEndFile> {
    const path = logEndFilePath(directory);
    const isNew = !(await disk.exists(path));
    let writer: FileWriter;
    try {
      writer = disk.openWriter(path);
    } catch (error) {
      if (systemErrorCode(error) === undefined) throw error;
      return new LogEndFile(disk, path);
    }
    try {
      if (isNew) await disk.syncDirectory(directory);
    } catch (error) {
      writer.close();
      throw error;
    }
    return new LogEndFile(disk, path, writer);
  }

  /** Whether the `end` file could be opened and is being maintained. */
  get isKept(): boolean {
    return this.#writer !== undefined;
  }

  /** Notes in the file that all records up to `index` are durable. */
  recordDurableIndex(index: number): void {
    if (this.#writer === undefined) return;
    this.#bytes.writeUInt32LE(index % 2 ** 32, 8);
    this.#bytes.writeUInt32LE(Math.floor(index / 2 ** 32), 12);
    this.#bytes.writeUInt32LE(crc32(this.#bytes.subarray(0, 16)), 16);
    try {
      this.#writer.write(this.#bytes, 0);
    } catch {
      // Ignore the error: the old index is still valid, and the log's writer reports disk failures.
    }
  }

  close(): void {
    this.#writer?.close();
  }

  /** Closes and syncs the file. Call this after the log itself has been synced. */
  async finish(): Promise<void> {
    if (this.#writer === undefined) return;
    this.close();
    try {
      const file = await this.#disk.open(this.#path, { mode: "write" });
      await file.sync().finally(() => file.close());
    } catch {
      // Ignore the error: at worst the file lags behind the log, as it can after a power loss.
    }
  }
}
