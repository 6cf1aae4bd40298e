/** A file that is written from its beginning to its end, and then read back. */
import type { Disk, DiskFile } from "../../ports/disk.ts";

/** Pieces are put together to so many bytes: each write and read is a way to another thread. */
const CALL_BYTES = 1024 * 1024;

export class AppendedFile {
  readonly #disk: Disk;
  readonly #file: DiskFile;
  #waiting: Uint8Array[] = [];
  #writtenBytes = 0;
  #bytes = 0;

  private constructor(disk: Disk, file: DiskFile) {
    this.#disk = disk;
    this.#file = file;
  }

  /** What the file had is lost. */
  static async create(disk: Disk, path: string): Promise<AppendedFile> {
    const file = await disk.open(path, { mode: "write" });
    await file.truncate(0).catch(async (error: unknown) => {
      await file.close();
      throw error;
    });
    return new AppendedFile(disk, file);
  }

  /** The bytes must stay as they are. */
  async append(bytes: Uint8Array): Promise<void> {
    if (bytes.length > 0) this.#waiting.push(bytes);
    this.#bytes += bytes.length;
    if (this.#bytes - this.#writtenBytes >= CALL_BYTES) await this.#write();
  }

  /** Makes it durable, closes it, and gives what it then has to `verify`. */
  async finish<T>(verify: (chunks: AsyncIterable<Uint8Array>) => Promise<T>): Promise<T> {
    await this.#write();
    await this.#file.sync();
    await this.#file.close();
    const file = await this.#disk.open(this.#file.path, { mode: "read" });
    return verify(chunksOf(file)).finally(() => file.close());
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

async function* chunksOf(file: DiskFile): AsyncGenerator<Uint8Array, void> {
  for (let at = 0; ; at += CALL_BYTES) {
    const chunk = Buffer.allocUnsafeSlow(CALL_BYTES);
    const count = await file.read(chunk, at);
    if (count > 0) yield chunk.subarray(0, count);
    if (count < CALL_BYTES) return;
  }
}
