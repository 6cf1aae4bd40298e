/**
 * The port for files. Two implementations: real-disk.ts (node:fs) and simulated-disk.ts (in memory;
 * tears writes, loses unsynced data, flips bits, fails and fills up, controlled by a seed).
 *
 * Paths are absolute or relative to the process; "/" separates. System errors keep their `code`
 * (ENOSPC, ENOENT, EIO, ...). Created files are accessible only to this account of the machine.
 */

/** How a file is opened. */
export interface OpenOptions {
  /** With "read", the file must exist. "write" also allows reading, and creates a missing file. */
  readonly mode: "read" | "write";
  /**
   * Whether each write's data and the file size are durable when the write resolves, as with
   * O_DSYNC.
   */
  readonly durableWrites?: boolean;
}

/** A performance hint about how the written range will be used. It does not affect the result. */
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
  /** Whether another program has deleted the file. Writes to it still succeed, but are lost. */
  isDeleted?(): boolean;
  close(): Promise<void>;
}

/**
 * A file for synchronous reads on the event loop, for callers such as base trees that cannot await.
 */
export interface FileReader {
  /** Reads up to `into.length` bytes at `position`; returns how many, fewer only at the end. */
  read(into: Uint8Array, position: number): number;
  close(): void;
}

/**
 * A file for synchronous writes on the event loop. The data survives an immediate crash of the
 * process, but not necessarily a power loss.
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
  /** Returns the sorted names of the directory's entries. */
  list(path: string): Promise<string[]>;
  exists(path: string): Promise<boolean>;
  remove(path: string): Promise<void>;
  rename(from: string, to: string): Promise<void>;
  /** Names created, renamed and removed in the directory survive power loss when this resolves. */
  syncDirectory(path: string): Promise<void>;
  /** Returns the free bytes on the file system that holds `path`. */
  freeBytes(path: string): Promise<number>;
  /** Returns the size in bytes of the file system that holds `path`. */
  totalBytes(path: string): Promise<number>;
  /** Returns the free and total bytes synchronously, for writers that cannot await. */
  spaceSync(path: string): { readonly freeBytes: number; readonly totalBytes: number };
  /**
   * Removes the "other" permission bits from a file or directory, like chmod o-rwx. Returns false
   * if none were set or the path does not exist. Rejects if this process may not change the mode.
   */
  revokeWorldAccess(path: string): Promise<boolean>;
  /**
   * Locks the directory exclusively and returns a function that releases the lock. Throws LOCKED,
   * naming the holder, if the directory is in use. Stale locks of exited processes or worker
   * threads are ignored, as is a lock that was copied with its directory. `warn` is called if the
   * lock cannot exclude every other process.
   */
  lockDirectory(path: string, warn?: (message: string) => void): Promise<() => Promise<void>>;
}
