/** A file that is written sequentially and then read back for verification. */
import type { Disk, DiskFile } from "../../ports/disk.ts";

/**
 * The number of bytes written and synced at a time. Without these syncs, dirty pages would
 * accumulate, and a server syncing its log on the same disk would wait for hundreds of megabytes.
 */
const BUFFER_BYTES = 1024 * 1024;

export class SequentialFileWriter {
  readonly #disk: Disk;
  readonly #file: DiskFile;
  /** Double buffering: one buffer is filled while the other is being written. */
  #filling = Buffer.allocUnsafeSlow(BUFFER_BYTES);
  #other = Buffer.allocUnsafeSlow(BUFFER_BYTES);
  #filled = 0;
  #position = 0;
  #writing: Promise<void> = Promise.resolve();

  private constructor(disk: Disk, file: DiskFile) {
    this.#disk = disk;
    this.#file = file;
  }

  /** Creates the file, or truncates it if it exists. */
  static async create(disk: Disk, path: string): Promise<SequentialFileWriter> {
    const file = await disk.open(path, { mode: "write", durableWrites: true });
    await file.truncate(0).catch(async (error: unknown) => {
      await file.close();
      throw error;
    });
    return new SequentialFileWriter(disk, file);
  }

  /**
   * Appends bytes. The caller may reuse them once this resolves. Rejects if an earlier write
   * failed.
   */
  async append(bytes: Uint8Array): Promise<void> {
    for (let at = 0; at < bytes.length;) {
      const part = bytes.subarray(at, at + BUFFER_BYTES - this.#filled);
      this.#filling.set(part, this.#filled);
      this.#filled += part.length;
      at += part.length;
      if (this.#filled === BUFFER_BYTES) await this.#beginWrite();
    }
  }

  /** Syncs and closes the file, then passes its contents to `verify` in reused buffers. */
  async finish<T>(verify: (chunks: AsyncIterable<Uint8Array>) => Promise<T>): Promise<T> {
    await this.#beginWrite();
    await this.#writing;
    await this.#file.sync();
    await this.#file.close();
    const file = await this.#disk.open(this.#file.path, { mode: "read" });
    return verify(this.#chunksOf(file)).finally(() => file.close());
  }

  /** Abandons the file: closes it without flushing and ignores errors. */
  async close(): Promise<void> {
    await this.#writing.catch(() => {});
    await this.#file.close().catch(() => {});
  }

  async #beginWrite(): Promise<void> {
    await this.#writing;
    if (this.#filled === 0) return;
    this.#writing = this.#file.write([this.#filling.subarray(0, this.#filled)], this.#position);
    // Prevent an unhandled rejection. The error is thrown later, when `#writing` is awaited.
    this.#writing.catch(() => {});
    this.#position += this.#filled;
    [this.#filling, this.#other] = [this.#other, this.#filling];
    this.#filled = 0;
  }

  /** Yields the file's contents, reading one chunk ahead of the caller. */
  async *#chunksOf(file: DiskFile): AsyncGenerator<Uint8Array, void> {
    let chunk = this.#filling;
    let next = this.#other;
    let count = await file.read(chunk, 0);
    for (let at = count; count > 0; at += count) {
      const reading = file.read(next, at);
      reading.catch(() => {});
      yield chunk.subarray(0, count);
      count = await reading;
      [chunk, next] = [next, chunk];
    }
  }
}
