/** A file that is written from its beginning to its end, and then read back. */
import { crc32 } from "node:zlib";
import { CronosError } from "../../base/errors.ts";
import type { Disk, DiskFile } from "../../ports/disk.ts";

/** Pieces are put together to so many bytes: each write and read is a way to another thread. */
const CALL_BYTES = 1024 * 1024;

export class ReadBackFile {
  readonly #disk: Disk;
  readonly #file: DiskFile;
  #waiting: Uint8Array[] = [];
  #writtenBytes = 0;
  #bytes = 0;
  #crc = 0;

  private constructor(disk: Disk, file: DiskFile) {
    this.#disk = disk;
    this.#file = file;
  }

  /** What the file had is lost. */
  static async create(disk: Disk, path: string): Promise<ReadBackFile> {
    const file = await disk.open(path, { mode: "write" });
    await file.truncate(0).catch(async (error: unknown) => {
      await file.close();
      throw error;
    });
    return new ReadBackFile(disk, file);
  }

  /** The bytes must stay as they are. */
  async append(bytes: Uint8Array): Promise<void> {
    if (bytes.length === 0) return;
    this.#waiting.push(bytes);
    this.#bytes += bytes.length;
    this.#crc = crc32(bytes, this.#crc);
    if (this.#bytes - this.#writtenBytes >= CALL_BYTES) await this.#write();
  }

  /** Makes it durable and closes it. Throws CORRUPTION unless it then has what was appended. */
  async finish(): Promise<void> {
    await this.#write();
    await this.#file.sync();
    await this.#file.close();
    const { path } = this.#file;
    const { bytes, crc } = await readWhole(this.#disk, path);
    if (bytes === this.#bytes && crc === this.#crc) return;
    const text = `File ${path} reads back differently than it was written: the disk is faulty`;
    throw new CronosError("CORRUPTION", text, { details: { file: path } });
  }

  /** Gives up. */
  async close(): Promise<void> {
    await this.#file.close().catch(() => {});
  }

  async #write(): Promise<void> {
    const pieces = this.#waiting;
    this.#waiting = [];
    if (pieces.length > 0) await this.#file.write(pieces, this.#writtenBytes);
    this.#writtenBytes = this.#bytes;
  }
}

async function readWhole(disk: Disk, path: string): Promise<{ bytes: number; crc: number }> {
  const file = await disk.open(path, { mode: "read" });
  const buffer = Buffer.allocUnsafeSlow(CALL_BYTES);
  try {
    for (let bytes = 0, crc = 0; ; ) {
      const count = await file.read(buffer, bytes);
      if (count === 0) return { bytes, crc };
      crc = crc32(buffer.subarray(0, count), crc);
      bytes += count;
    }
  } finally {
    await file.close();
  }
}
