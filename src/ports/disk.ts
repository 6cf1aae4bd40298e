/**
 * The port for files. Two implementations: real-disk.ts (node:fs) and simulated-disk.ts (in memory;
 * tears writes, loses unsynced data, flips bits, fails and fills up, controlled by a seed).
 *
 * Paths are absolute or relative to the process; "/" separates. System errors keep their `code`
 * (ENOSPC, ENOENT, EIO, ...). Created files are accessible only to this account of the machine.
 */

/** How a file is opened. */
export interface OpenOptions {
  /** "read": must exist. "write": read and write, created if missing. */
  readonly mode: "read" | "write";
  /** Each write is durable (data and size) when it resolves, as O_DSYNC. */
  readonly durableWrites?: boolean;
}

/** Changes only the speed of later writes. */
export interface WriteHint {
  /**
   * The range will be overwritten in pieces of about this size. Linux caches a large write in large
   * pages, and would write such a page whole for each small piece.
   */
  readonly pieceBytes: number;
}

export interface DiskFile {
  readonly path: string;
  /** Writes all the chunks one after another at `position`; resolves when all are written. */
  write(chunks: readonly Uint8Array[], position: number, hint?: WriteHint): Promise<void>;
  /** Reads up to `into.length` bytes at `position`; returns how many, fewer only at the end. */
  read(into: Uint8Array, position: number): Promise<number>;
  /** Everything written so far survives power loss when this resolves (fdatasync). */
  sync(): Promise<void>;
  size(): Promise<number>;
  truncate(size: number): Promise<void>;
  close(): Promise<void>;
}

/** A file that is read at once, on the event loop: for reads that cannot wait (base trees). */
export interface FileReader {
  /** Reads up to `into.length` bytes at `position`; returns how many, fewer only at the end. */
  read(into: Uint8Array, position: number): number;
  close(): void;
}

/**
 * A file that is written at once, on the event loop: for data that must survive a crash of the
 * process right afterwards. It need not survive power loss.
 */
export interface FileWriter extends FileReader {
  /** Writes all the bytes at `position`. Throws CLOSED after close(). */
  write(bytes: Uint8Array, position: number): void;
}

export interface Disk {
  /** Opens an existing file for reading on the event loop. */
  openReader(path: string): FileReader;
  /** Opens a file for reading and writing on the event loop; creates it if it is missing. */
  openWriter(path: string): FileWriter;
  open(path: string, options: OpenOptions): Promise<DiskFile>;
  /**
   * Creates the directory and its parents, if they do not exist. All of them survive power loss
   * when this resolves.
   */
  makeDirectory(path: string): Promise<void>;
  /** Names in the directory, sorted. */
  list(path: string): Promise<string[]>;
  exists(path: string): Promise<boolean>;
  remove(path: string): Promise<void>;
  rename(from: string, to: string): Promise<void>;
  /** Names created, renamed and removed in the directory survive power loss when this resolves. */
  syncDirectory(path: string): Promise<void>;
  /** Free bytes on the file system that holds `path`. */
  freeBytes(path: string): Promise<number>;
  /** Size of that file system in bytes. */
  totalBytes(path: string): Promise<number>;
  /** Both figures at once, on the event loop: for writers that cannot wait. */
  spaceNow(path: string): { readonly freeBytes: number; readonly totalBytes: number };
  /**
   * Removes the permissions of other accounts (neither owner nor group) from a file or directory;
   * false if there were none, or it does not exist. Rejects if this process may not change it.
   */
  takeFromOthers(path: string): Promise<boolean>;
  /**
   * Takes the exclusive lock of the directory, or throws LOCKED naming who holds it. The lock of a
   * process, or worker thread, that has ended does not count, nor one that was copied with its
   * directory. The returned function releases it. `warn` is called if not every holder would be
   * noticed.
   */
  lockDirectory(path: string, warn?: (message: string) => void): Promise<() => Promise<void>>;
}
