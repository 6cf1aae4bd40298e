/**
 * How far a log went, kept beside it. If the newest files of a log are missing or truncated, the
 * rest looks complete; only this file shows that there was more.
 *
 * `end`, in the directory of the segments, 20 bytes, little-endian:
 *   0   8  "CRNSEND1"
 *   8   8  index of a record that was durable, as were all before it
 *   16  4  crc32 of the bytes from 0 to 16
 *
 * It is written in place after each sync of the log, before the records are answered, and synced
 * only when the log is closed. So it survives the death of the process; after a power loss it may
 * be as old as what the system had not written yet. It is never ahead of the log. Segments say in
 * their headers that it is there, so that a copy without it is noticed, too.
 */
import { crc32 } from "node:zlib";
import { systemCode } from "../../base/any-realm.ts";
import { incompleteError } from "../../base/incomplete.ts";
import type { Disk, FileWriter } from "../../ports/disk.ts";
import { readFrom } from "../../ports/whole-file.ts";

const magic = Buffer.from("CRNSEND1", "latin1");
const endBytes = 20;

/** Path of the file for the log in `directory`. */
export function logEndPath(directory: string): string {
  return `${directory}/end`;
}

/** The newest record that is known to have been durable: 0 none, undefined without the file. */
export async function readLogEnd(disk: Disk, directory: string): Promise<number | undefined> {
  const path = logEndPath(directory);
  if (!(await disk.exists(path))) return undefined;
  return readFrom(disk, path, async (file) => {
    const bytes = Buffer.alloc(endBytes);
    const count = await file.read(bytes, 0);
    // A full disk, or a power loss when it was made, may have left less.
    if (count < endBytes || !bytes.subarray(0, 8).equals(magic)) return 0;
    return crc32(bytes.subarray(0, 16)) === bytes.readUInt32LE(16) ? readIndex(bytes) : 0;
  });
}

function readIndex(bytes: Buffer): number {
  return Number(bytes.readBigUInt64LE(8));
}

/** Where a log ends, and whether its newest segment says that the file exists. */
export interface FoundEnd {
  readonly directory: string;
  /** The file in which it ends. */
  readonly file: string;
  readonly index: number;
  readonly hasEnd: boolean;
}

/** Throws CORRUPTION if the log went on behind `found`; `known` is what readLogEnd() gave. */
export function checkLogEnd(known: number | undefined, found: FoundEnd): void {
  const missing = missingEnd(known, found);
  if (missing === undefined) return;
  throw incompleteError(missing, found.file, { isRepairable: true });
}

/** The records that are missing behind `found`; undefined: none are known to be. */
export function missingEnd(known: number | undefined, found: FoundEnd): string | undefined {
  const { index, directory, hasEnd } = found;
  const state = `Log ends at record ${index}, in ${found.file}`;
  if (known === undefined) {
    const file = logEndPath(directory);
    return hasEnd ? `${state}, and ${file}, which marks the end of the log, is missing` : undefined;
  }
  return known > index ? `${state}, but had records up to ${known}` : undefined;
}

/** The file while the log is open. */
export class LogEnd {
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
   * Creates the file if it is missing; its name is durable then. A full disk may have no space for
   * it.
   */
  static async open(disk: Disk, directory: string): Promise<LogEnd> {
    const path = logEndPath(directory);
    const isNew = !(await disk.exists(path));
    let writer: FileWriter;
    try {
      writer = disk.openWriter(path);
    } catch (error) {
      if (systemCode(error) === undefined) throw error;
      return new LogEnd(disk, path);
    }
    try {
      if (isNew) await disk.syncDirectory(directory);
    } catch (error) {
      writer.close();
      throw error;
    }
    return new LogEnd(disk, path, writer);
  }

  /** Whether there is such a file. */
  get isKept(): boolean {
    return this.#writer !== undefined;
  }

  /** The records up to `index` are durable. */
  reached(index: number): void {
    if (this.#writer === undefined) return;
    this.#bytes.writeUInt32LE(index % 2 ** 32, 8);
    this.#bytes.writeUInt32LE(Math.floor(index / 2 ** 32), 12);
    this.#bytes.writeUInt32LE(crc32(this.#bytes.subarray(0, 16)), 16);
    try {
      this.#writer.write(this.#bytes, 0);
    } catch {
      // The old content stays true; errors of the disk are reported by the writer of the log.
    }
  }

  close(): void {
    this.#writer?.close();
  }

  /** Closes it at the end of a log that is whole on the disk: so is the file then. */
  async finish(): Promise<void> {
    if (this.#writer === undefined) return;
    this.close();
    try {
      const file = await this.#disk.open(this.#path, { mode: "write" });
      await file.sync().finally(() => file.close());
    } catch {
      // It is as old as after a power loss then.
    }
  }
}
