/**
 * Implements the Disk port with real files. It uses the callback API of node:fs, which has half the
 * overhead of fs/promises.
 *
 * Each file counts its operations in flight, and close() waits for them. Otherwise a late write
 * could land in another file that has reused the descriptor.
 */
import * as fs from "node:fs";
import * as paths from "node:path";
import { systemErrorCode } from "../base/any-realm.ts";
import { CronosError } from "../base/errors.ts";
import { BlockingWritePolicy } from "./direct-writes.ts";
import type { Disk, DiskFile, FileReader, FileWriter, OpenOptions, WriteHint } from "./disk.ts";
import { monotonicTime } from "./machine-time.ts";
import { currentPlatform } from "./platform.ts";
import { lockDirectory } from "./real-disk-lock.ts";
import { privateDirectoryMode, privateFileMode, revokeWorldAccess } from "./real-disk-modes.ts";

/** The maximum number of buffers in one writev call (IOV_MAX on Linux and macOS). */
const chunksPerCallMax = 1024;

export class RealDisk implements Disk {
  openReader(path: string): FileReader {
    const descriptor = fs.openSync(path, "r");
    return {
      read: (into, position) => readAllNow(descriptor, into, position),
      close: () => fs.closeSync(descriptor),
    };
  }

  openWriter(path: string): FileWriter {
    const flags = fs.constants.O_RDWR | fs.constants.O_CREAT;
    const descriptor = fs.openSync(path, flags, privateFileMode);
    let isClosed = false;
    return {
      read: (into, position) => readAllNow(descriptor, into, position),
      write: (bytes, position) => {
        // Refuse access after close(), because another file may have reused the descriptor.
        if (isClosed) throw closedError(path);
        writeAllNow(descriptor, bytes, position);
      },
      close: () => {
        if (!isClosed) fs.closeSync(descriptor);
        isClosed = true;
      },
    };
  }

  async open(path: string, options: OpenOptions): Promise<DiskFile> {
    let flags = fs.constants.O_RDONLY;
    const durableWrites = options.mode === "write" && options.durableWrites === true;
    if (options.mode === "write") flags = fs.constants.O_RDWR | fs.constants.O_CREAT;
    const hasFlag = durableWrites && currentPlatform().hasDurableWrites;
    if (hasFlag) flags |= fs.constants.O_DSYNC;
    const descriptor = await run<number>((done) => fs.open(path, flags, privateFileMode, done));
    return new RealFile(path, { descriptor, durableWrites, hasFlag });
  }

  async makeDirectory(path: string): Promise<void> {
    const made = await makeMissing(paths.resolve(path));
    // Sync the directory and its parent even if it existed, because a script may have just created
    // it without syncing.
    const above = paths.dirname(paths.resolve(made ?? path));
    for (let each = paths.resolve(path); ; each = paths.dirname(each)) {
      await this.syncDirectory(each).catch(throwUnlessUnreadable);
      if (each === above) break;
    }
  }

  async list(path: string): Promise<string[]> {
    return (await fs.promises.readdir(path)).sort();
  }

  async exists(path: string): Promise<boolean> {
    return fs.promises.access(path).then(
      () => true,
      (error: unknown) => {
        // EACCES means that a parent directory is inaccessible, so it is unknown whether the path
        // exists.
        if (systemErrorCode(error) === "EACCES") throw error;
        return false;
      },
    );
  }

  async remove(path: string): Promise<void> {
    await fs.promises.unlink(path);
  }

  async rename(from: string, to: string): Promise<void> {
    await fs.promises.rename(from, to);
  }

  async syncDirectory(path: string): Promise<void> {
    if (!currentPlatform().canSyncDirectories) return;
    // Yarn's Plug'n'Play replaces FileHandle with a class that cannot sync.
    const descriptor = await run<number>((done) => fs.open(path, "r", done));
    try {
      await run<void>((done) => fs.fsync(descriptor, done));
    } finally {
      await run<void>((done) => fs.close(descriptor, done));
    }
  }

  async freeBytes(path: string): Promise<number> {
    const { bavail, bsize } = await fs.promises.statfs(path);
    return bavail * bsize;
  }

  async totalBytes(path: string): Promise<number> {
    const { blocks, bsize } = await fs.promises.statfs(path);
    return blocks * bsize;
  }

  spaceSync(path: string): { readonly freeBytes: number; readonly totalBytes: number } {
    const { bavail, blocks, bsize } = fs.statfsSync(path);
    return { freeBytes: bavail * bsize, totalBytes: blocks * bsize };
  }

  revokeWorldAccess(path: string): Promise<boolean> {
    return revokeWorldAccess(path);
  }

  async lockDirectory(
    path: string,
    warn?: (message: string) => void,
  ): Promise<() => Promise<void>> {
    return lockDirectory(path, { warn });
  }
}

class RealFile implements DiskFile {
  readonly path: string;
  readonly #descriptor: number;
  readonly #syncEachWrite: boolean;
  /**
   * The policy for writing on the event loop. It is set only if the file was opened with O_DSYNC.
   */
  readonly #direct: BlockingWritePolicy | undefined;
  #inFlight = 0;
  #closing: Promise<void> | undefined;
  #onIdle: (() => void) | undefined;

  /** `hasFlag` is true if the file was opened with O_DSYNC. */
  constructor(
    path: string,
    options: { descriptor: number; durableWrites: boolean; hasFlag: boolean },
  ) {
    this.path = path;
    this.#descriptor = options.descriptor;
    this.#syncEachWrite = options.durableWrites && !options.hasFlag;
    this.#direct = options.hasFlag ? new BlockingWritePolicy() : undefined;
  }

  async write(chunks: readonly Uint8Array[], position: number, hint?: WriteHint): Promise<void> {
    this.#enter();
    try {
      if (this.#direct === undefined) await writeAll(this.#descriptor, chunks, position);
      else if (hint === undefined) await this.#writeDurably(this.#direct, chunks, position);
      else await writeInPieces(this.path, Buffer.concat(chunks), { position, ...hint });
      if (this.#syncEachWrite) {
        await run<void>((done) => fs.fdatasync(this.#descriptor, done));
      }
    } finally {
      this.#leave();
    }
  }

  async #writeDurably(
    direct: BlockingWritePolicy,
    chunks: readonly Uint8Array[],
    position: number,
  ): Promise<void> {
    const length = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
    const start = monotonicTime();
    // Do not block the event loop while another operation may hold the kernel's lock on the file.
    if (this.#inFlight === 1 && direct.allows(length)) {
      writeAllNow(this.#descriptor, Buffer.concat(chunks, length), position);
    } else await writeAll(this.#descriptor, chunks, position);
    direct.recordWrite(monotonicTime() - start, length);
  }

  async read(into: Uint8Array, position: number): Promise<number> {
    this.#enter();
    try {
      let filled = 0;
      while (filled < into.length) {
        const at = filled;
        const count = await run<number>((done) =>
          fs.read(this.#descriptor, into, at, into.length - at, position + at, done),
        );
        if (count === 0) break;
        filled += count;
      }
      return filled;
    } finally {
      this.#leave();
    }
  }

  async sync(): Promise<void> {
    this.#enter();
    try {
      await run<void>((done) => fs.fdatasync(this.#descriptor, done));
    } finally {
      this.#leave();
    }
  }

  async size(): Promise<number> {
    this.#enter();
    try {
      return (await run<fs.Stats>((done) => fs.fstat(this.#descriptor, done))).size;
    } finally {
      this.#leave();
    }
  }

  isDeleted(): boolean {
    if (this.#closing !== undefined) throw closedError(this.path);
    const { nlink, ino } = fs.fstatSync(this.#descriptor);
    // Some file systems in user space report no links for any file.
    return nlink === 0 && fs.statSync(this.path, { throwIfNoEntry: false })?.ino !== ino;
  }

  async truncate(size: number): Promise<void> {
    this.#enter();
    try {
      await run<void>((done) => fs.ftruncate(this.#descriptor, size, done));
    } finally {
      this.#leave();
    }
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    if (this.#inFlight > 0) {
      await new Promise<void>((resolve) => {
        this.#onIdle = resolve;
      });
    }
    await run<void>((done) => fs.close(this.#descriptor, done));
  }

  #enter(): void {
    if (this.#closing !== undefined) throw closedError(this.path);
    this.#inFlight++;
  }

  #leave(): void {
    this.#inFlight--;
    if (this.#inFlight === 0) this.#onIdle?.();
  }
}

/**
 * Rethrows a directory sync error, unless it is for lack of read permission. An account may be
 * allowed to write to a directory that it cannot open for syncing.
 */
function throwUnlessUnreadable(error: unknown): void {
  const code = systemErrorCode(error);
  if (code !== "EACCES" && code !== "EPERM") throw error;
}

function closedError(path: string): CronosError {
  return new CronosError("CLOSED", `File ${path} cannot be used: it was closed`);
}

function readAllNow(descriptor: number, into: Uint8Array, position: number): number {
  let filled = 0;
  while (filled < into.length) {
    const left = into.length - filled;
    const count = fs.readSync(descriptor, into, filled, left, position + filled);
    if (count === 0) break;
    filled += count;
  }
  return filled;
}

function writeAllNow(descriptor: number, bytes: Uint8Array, position: number): void {
  const { length } = bytes;
  let written = 0;
  while (written < length) {
    written += fs.writeSync(descriptor, bytes, written, length - written, position + written);
  }
}

/** Writes small pieces through a descriptor without O_DSYNC, then syncs once. See `WriteHint`. */
async function writeInPieces(
  path: string,
  bytes: Uint8Array,
  { position, pieceBytes }: WriteHint & { readonly position: number },
): Promise<void> {
  const descriptor = await run<number>((done) => fs.open(path, fs.constants.O_RDWR, done));
  try {
    for (let at = 0; at < bytes.length; at += pieceBytes) {
      writeAllNow(descriptor, bytes.subarray(at, at + pieceBytes), position + at);
    }
    await run<void>((done) => fs.fdatasync(descriptor, done));
  } finally {
    await run<void>((done) => fs.close(descriptor, done));
  }
}

async function writeAll(
  descriptor: number,
  chunks: readonly Uint8Array[],
  position: number,
): Promise<void> {
  let left = chunks.filter((chunk) => chunk.length > 0);
  let at = position;
  while (left.length > 0) {
    const batch = left.length > chunksPerCallMax ? left.slice(0, chunksPerCallMax) : left;
    const start = at;
    const written = await run<number>((done) => {
      const only = batch[0];
      if (batch.length === 1 && only !== undefined) {
        fs.write(descriptor, only, 0, only.length, start, done);
      } else {
        fs.writev(descriptor, batch, start, done);
      }
    });
    at += written;
    left = withoutFirstBytes(left, written);
  }
}

/** Returns the chunks that remain after a partial write of `count` bytes. */
function withoutFirstBytes(chunks: Uint8Array[], count: number): Uint8Array[] {
  let skipped = 0;
  let bytes = count;
  for (const chunk of chunks) {
    if (chunk.length > bytes) break;
    bytes -= chunk.length;
    skipped++;
  }
  const left = chunks.slice(skipped);
  const first = left[0];
  if (bytes > 0 && first !== undefined) left[0] = first.subarray(bytes);
  return left;
}

type Done<T> = (error: NodeJS.ErrnoException | null, result: T) => void;

function run<T>(start: (done: Done<T>) => void): Promise<T> {
  return new Promise<T>((resolve, reject) => {
    start((error, result) => {
      if (error === null || error === undefined) resolve(result);
      else reject(error);
    });
  });
}

/**
 * Creates a directory and its parents; returns the first that was missing. It does not use
 * `recursive`, because Node 20 then retries forever where nothing can be created, as in /proc.
 */
async function makeMissing(path: string): Promise<string | undefined> {
  const { access, mkdir, stat } = fs.promises;
  const missing: string[] = [];
  for (let each = path; each !== paths.dirname(each); each = paths.dirname(each)) {
    const isThere = await access(each).then(
      () => true,
      () => false,
    );
    if (isThere) break;
    missing.unshift(each);
  }
  // The path exists. This call throws if it is not a directory.
  if (missing.length === 0) await mkdir(path, { recursive: true });
  for (const each of missing) {
    try {
      await mkdir(each, privateDirectoryMode);
    } catch (error) {
      const isMade = await stat(each).then(
        (found) => found.isDirectory(),
        () => false,
      );
      if (!isMade) throw error;
    }
  }
  return missing[0];
}
