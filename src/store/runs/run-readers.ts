/**
 * Keeps a limited number of run files open, and closes the least recently used file when it needs
 * another. A tree can have thousands of files, of which only a few are read at a time.
 */
import type { Disk, FileReader } from "../../ports/disk.ts";

export const openFilesMax = 128;

export class RunFileReaderCache {
  readonly #disk: Disk;
  readonly #filesMax: number;
  /** The open files by path, least recently used first. */
  readonly #open = new Map<string, FileReader>();

  constructor(disk: Disk, filesMax = openFilesMax) {
    this.#disk = disk;
    this.#filesMax = filesMax;
  }

  read(path: string, into: Uint8Array, position: number): number {
    return this.#reader(path).read(into, position);
  }

  /** Closes a file that was deleted or is about to be. */
  close(path: string): void {
    this.#open.get(path)?.close();
    this.#open.delete(path);
  }

  closeAll(): void {
    for (const reader of this.#open.values()) reader.close();
    this.#open.clear();
  }

  #reader(path: string): FileReader {
    const known = this.#open.get(path);
    if (known !== undefined) {
      this.#open.delete(path);
      this.#open.set(path, known);
      return known;
    }
    const reader = this.#disk.openReader(path);
    this.#open.set(path, reader);
    for (const oldest of this.#open.keys()) {
      if (this.#open.size <= this.#filesMax) break;
      this.close(oldest);
    }
    return reader;
  }
}
