/**
 * An in-memory disk that simulates the faults of real disks, controlled by a seed.
 *
 * Each file has a visible image, a durable image that survives a power loss, and a list of the
 * changes between the two. Directory entries work the same way.
 *
 *   write() ──> visible image
 *          └──> unsynced changes ── sync(), or write() with durableWrites ──> durable image
 *
 * crash() simulates a power loss. Each unsynced change, including a write in flight, is randomly
 * lost, kept or torn at 512-byte sectors. Names that were created, renamed or removed since
 * syncDirectory() are kept or lost individually. kill() simulates the death of the process, which
 * keeps all written data. Both return a new disk for the next process and stop the old one, so that
 * leftover timers and promises of the dead process get errors and cannot harm the files.
 *
 * As on Linux, a failed sync permanently loses unsynced writes, in whole or by sector: they stay
 * visible until a crash, but no later sync makes them durable. A failed write with durableWrites
 * may do the same. Only the bytes that were written become durable, as on network file systems; a
 * local disk would write their whole page. A write to a full disk writes as much as fits and then
 * fails. Operations take effect in call order and settle a few microtasks later. Directories
 * themselves are durable immediately.
 */
import { assert } from "../base/assert.ts";
import { CronosError } from "../base/errors.ts";
import { pushToMapList } from "../base/maps.ts";
import type { Disk, DiskFile, FileReader, FileWriter, OpenOptions } from "./disk.ts";
import type { Random } from "./random.ts";
import { SimulatedFileData } from "./simulated-file-data.ts";
import type { FileChange } from "./simulated-file-data.ts";

/** Operations that failNext() supports. */
export type DiskOperation =
  | "open"
  | "read"
  | "write"
  | "sync"
  | "truncate"
  | "list"
  | "remove"
  | "rename"
  | "syncDirectory";

/** A change of directory entries that syncDirectory() has not made durable yet. */
interface NameChange {
  /** The entry that is added, or undefined if the change is a removal. */
  readonly added: { readonly path: string; readonly data: SimulatedFileData } | undefined;
  /** The path of the entry that is removed, if any. */
  readonly removed: string | undefined;
}

/** The files and directories that a crashed disk passes to its successor. */
interface Contents {
  readonly directories: Set<string>;
  readonly names: Map<string, SimulatedFileData>;
}

/**
 * The maximum number of microtasks that an operation takes. The delay lets crashes interrupt it.
 */
const operationMicrotasksMax = 3;

export class SimulatedDisk implements Disk {
  readonly #random: Random;
  readonly #directories: Set<string>;
  readonly #names: Map<string, SimulatedFileData>;
  readonly #durableNames: Map<string, SimulatedFileData>;
  #nameChanges: NameChange[] = [];
  readonly #locks = new Set<string>();
  readonly #failures = new Map<DiskOperation, string[]>();
  #capacity = Number.MAX_SAFE_INTEGER;
  #changesUntilPowerOff = Number.POSITIVE_INFINITY;
  #state: "running" | "stopped" = "running";

  constructor(random: Random, contents?: Contents) {
    this.#random = random;
    this.#directories = contents?.directories ?? new Set(["", ".", "/"]);
    this.#names = contents?.names ?? new Map();
    this.#durableNames = new Map(this.#names);
  }

  // --- Fault injection -----------------------------------------------------------------------

  /** Simulates a power loss. Stops this disk and returns the disk as it is after the restart. */
  crash(): SimulatedDisk {
    this.#state = "stopped";
    const survivors = new Map(this.#durableNames);
    for (const change of this.#nameChanges) {
      if (this.#random.below(2) === 0) continue;
      if (change.removed !== undefined) survivors.delete(change.removed);
      if (change.added !== undefined) survivors.set(change.added.path, change.added.data);
    }
    for (const data of new Set(survivors.values())) data.losePower(this.#random);
    return this.#successor(survivors);
  }

  /** Simulates kill -9. Stops this disk and returns the disk that the next process finds. */
  kill(): SimulatedDisk {
    this.#state = "stopped";
    const next = this.#successor(this.#names);
    next.#durableNames.clear();
    for (const [path, data] of this.#durableNames) next.#durableNames.set(path, data);
    // Copy the list, so that a late operation of the dead process cannot affect the new disk.
    next.#nameChanges = [...this.#nameChanges];
    return next;
  }

  /**
   * Cuts the power after `changes` more writes, syncs, truncates or name changes. The last change
   * is still in flight at that moment, and all later operations fail. Call crash() to get the next
   * disk.
   */
  powerOffAfter(changes: number): void {
    this.#changesUntilPowerOff = changes;
  }

  /** Whether a power loss or kill() has stopped this disk, so that every operation fails. */
  get isStopped(): boolean {
    return this.#state === "stopped";
  }

  /**
   * Makes the next operation of this kind fail with `code`, such as "EIO". Each call queues one
   * failure.
   */
  failNext(operation: DiskOperation, code: string): void {
    pushToMapList(this.#failures, operation, code);
  }

  /** Silently flips one bit in both the visible and the durable contents of a file. */
  flipBit(path: string, offset: number, bit: number): void {
    const data = this.#names.get(normalizePath(path));
    assert(data !== undefined, `No file ${path} to flip a bit in`);
    data.flipBit(offset, bit);
  }

  /** Limits the total size of all files. Writes beyond the limit fail with ENOSPC. */
  setCapacity(bytes: number): void {
    this.#capacity = bytes;
  }

  /** The total size of all files in bytes. */
  get usedBytes(): number {
    let bytes = 0;
    for (const data of new Set(this.#names.values())) bytes += data.size;
    return bytes;
  }

  // --- Disk ----------------------------------------------------------------------------------

  openReader(path: string): FileReader {
    this.#enterReadNow("open", path);
    const data = this.#names.get(normalizePath(path));
    if (data === undefined) throw systemError("ENOENT", "open", path);
    return {
      read: (into, position) => {
        this.#enterReadNow("read", path);
        return data.read(into, position);
      },
      close: () => {},
    };
  }

  openWriter(path: string): FileWriter {
    this.#enterReadNow("open", path);
    const data = this.#dataOf(path, "write");
    let isClosed = false;
    return {
      read: (into, position) => {
        this.#enterReadNow("read", path);
        return data.read(into, position);
      },
      write: (bytes, position) => {
        if (isClosed) throw new CronosError("CLOSED", `File ${path} cannot write: it was closed`);
        const failure = this.enterNow("write", path);
        if (failure !== undefined) throw systemError(failure, "write", path);
        const endMax = data.size + Math.max(0, this.remainingCapacity());
        const fitting = Buffer.from(bytes.subarray(0, Math.max(0, endMax - position)));
        data.write(fitting, position);
        if (fitting.length < bytes.length) throw systemError("ENOSPC", "write", path);
      },
      close: () => {
        isClosed = true;
      },
    };
  }

  async open(path: string, options: OpenOptions): Promise<DiskFile> {
    await this.enter("open", path);
    return new SimulatedFile(this, path, { ...options, data: this.#dataOf(path, options.mode) });
  }

  async makeDirectory(path: string): Promise<void> {
    await this.enter(undefined, path);
    for (let name = normalizePath(path); !this.#directories.has(name); name = parentOf(name)) {
      this.#directories.add(name);
    }
  }

  async list(path: string): Promise<string[]> {
    await this.enter("list", path);
    const directory = normalizePath(path);
    this.#requireDirectory(directory, "list", path);
    const children = [...this.#names.keys(), ...this.#directories].filter(
      (name) => name !== directory && parentOf(name) === directory,
    );
    return children.map((name) => name.slice(name.lastIndexOf("/") + 1)).sort();
  }

  async exists(path: string): Promise<boolean> {
    await this.enter(undefined, path);
    return this.#names.has(normalizePath(path)) || this.#directories.has(normalizePath(path));
  }

  async remove(path: string): Promise<void> {
    const name = normalizePath(path);
    await this.enter("remove", path);
    if (!this.#names.delete(name)) throw systemError("ENOENT", "remove", path);
    this.#nameChanges.push({ added: undefined, removed: name });
  }

  async rename(from: string, to: string): Promise<void> {
    const name = normalizePath(from);
    const newName = normalizePath(to);
    await this.enter("rename", from);
    const data = this.#names.get(name);
    if (data === undefined) throw systemError("ENOENT", "rename", from);
    this.#requireDirectory(parentOf(newName), "rename", to);
    if (name === newName) return;
    this.#names.delete(name);
    this.#names.set(newName, data);
    this.#nameChanges.push({ added: { path: newName, data }, removed: name });
  }

  async syncDirectory(path: string): Promise<void> {
    const directory = normalizePath(path);
    await this.enter("syncDirectory", path);
    this.#requireDirectory(directory, "syncDirectory", path);
    const left: NameChange[] = [];
    for (const change of this.#nameChanges) {
      const { added, removed } = change;
      const isHere =
        (added !== undefined && parentOf(added.path) === directory) ||
        (removed !== undefined && parentOf(removed) === directory);
      if (!isHere) {
        left.push(change);
        continue;
      }
      if (removed !== undefined) this.#durableNames.delete(removed);
      if (added !== undefined) this.#durableNames.set(added.path, added.data);
    }
    this.#nameChanges = left;
  }

  async freeBytes(path: string): Promise<number> {
    await this.enter(undefined, path);
    return Math.max(0, this.#capacity - this.usedBytes);
  }

  async totalBytes(path: string): Promise<number> {
    await this.enter(undefined, path);
    return this.#capacity;
  }

  spaceSync(path: string): { readonly freeBytes: number; readonly totalBytes: number } {
    this.refuseIfStopped(undefined, path);
    return { freeBytes: Math.max(0, this.#capacity - this.usedBytes), totalBytes: this.#capacity };
  }

  async revokeWorldAccess(path: string): Promise<boolean> {
    await this.enter(undefined, path);
    return false;
  }

  async lockDirectory(path: string): Promise<() => Promise<void>> {
    const directory = normalizePath(path);
    await this.enter(undefined, path);
    this.#requireDirectory(directory, "lockDirectory", path);
    if (this.#locks.has(directory)) {
      throw new CronosError("LOCKED", `Directory ${path} cannot be locked: held by this process`, {
        details: { directory: path },
      });
    }
    this.#locks.add(directory);
    return async () => {
      this.#locks.delete(directory);
    };
  }

  // --- Methods for SimulatedFile -------------------------------------------------------------

  /**
   * Starts an asynchronous operation. Rejects if the disk is stopped or failNext() has queued a
   * failure.
   */
  async enter(operation: DiskOperation | undefined, path: string): Promise<void> {
    this.refuseIfStopped(operation, path);
    const code = operation === undefined ? undefined : this.#failures.get(operation)?.shift();
    if (operation !== undefined && isChange(operation)) this.#countChange();
    await this.yieldMicrotasks();
    if (code !== undefined) throw systemError(code, operation, path);
    this.refuseIfStopped(operation, path);
  }

  /**
   * Starts a change synchronously. Throws if the disk is stopped, and returns any code from
   * failNext().
   */
  enterNow(operation: DiskOperation, path: string): string | undefined {
    this.refuseIfStopped(operation, path);
    this.#countChange();
    return this.#failures.get(operation)?.shift();
  }

  refuseIfStopped(operation: DiskOperation | undefined, path: string): void {
    if (this.#state === "running") return;
    throw systemError("EIO", `${operation ?? "access"} on a stopped machine`, path);
  }

  /** Simulates a failed sync of `changes`, which leaves a random part of them durable. */
  fail(data: SimulatedFileData, changes: readonly FileChange[]): void {
    data.fail(changes, this.#random);
  }

  flipCoin(): boolean {
    return this.#random.below(2) === 0;
  }

  async yieldMicrotasks(): Promise<void> {
    for (
      let microtasks = 1 + this.#random.below(operationMicrotasksMax);
      microtasks > 0;
      microtasks--
    ) {
      await Promise.resolve();
    }
  }

  remainingCapacity(): number {
    return this.#capacity - this.usedBytes;
  }

  /** Returns the file's data. In "write" mode, a missing file is created. */
  #dataOf(path: string, mode: OpenOptions["mode"]): SimulatedFileData {
    const name = normalizePath(path);
    const known = this.#names.get(name);
    if (known !== undefined) return known;
    if (mode === "read") throw systemError("ENOENT", "open", path);
    this.#requireDirectory(parentOf(name), "open", path);
    const data = new SimulatedFileData();
    this.#names.set(name, data);
    this.#nameChanges.push({ added: { path: name, data }, removed: undefined });
    return data;
  }

  #enterReadNow(operation: "open" | "read", path: string): void {
    this.refuseIfStopped(operation, path);
    const code = this.#failures.get(operation)?.shift();
    if (code !== undefined) throw systemError(code, operation, path);
  }

  #countChange(): void {
    this.#changesUntilPowerOff--;
    if (this.#changesUntilPowerOff <= 0) this.#state = "stopped";
  }

  #successor(names: Map<string, SimulatedFileData>): SimulatedDisk {
    const next = new SimulatedDisk(this.#random, {
      directories: new Set(this.#directories),
      names: new Map(names),
    });
    next.#capacity = this.#capacity;
    return next;
  }

  #requireDirectory(directory: string, operation: string, path: string): void {
    if (!this.#directories.has(directory)) throw systemError("ENOENT", operation, path);
  }
}

class SimulatedFile implements DiskFile {
  readonly path: string;
  readonly #disk: SimulatedDisk;
  readonly #data: SimulatedFileData;
  readonly #isWritable: boolean;
  readonly #durableWrites: boolean;
  #isClosed = false;

  constructor(
    disk: SimulatedDisk,
    path: string,
    options: OpenOptions & { readonly data: SimulatedFileData },
  ) {
    this.#disk = disk;
    this.path = path;
    this.#data = options.data;
    this.#isWritable = options.mode === "write";
    this.#durableWrites = options.durableWrites ?? false;
  }

  async write(chunks: readonly Uint8Array[], position: number): Promise<void> {
    this.#requireWritable("write");
    const failure = this.#disk.enterNow("write", this.path);
    // An injected failure hits either the write itself or only the sync that follows it.
    const isWritten = failure === undefined || (this.#durableWrites && this.#disk.flipCoin());
    const bytes = isWritten ? Buffer.concat(chunks) : Buffer.alloc(0);
    const endMax = this.#data.size + Math.max(0, this.#disk.remainingCapacity());
    const fitting = bytes.subarray(0, Math.max(0, endMax - position));
    const change = this.#data.write(fitting, position);
    await this.#disk.yieldMicrotasks();
    this.#disk.refuseIfStopped("write", this.path);
    if (failure !== undefined) this.#disk.fail(this.#data, [change]);
    else if (this.#durableWrites) this.#data.settle(change);
    const isLost = this.#durableWrites && change.state === "failed";
    if (failure !== undefined || isLost) throw systemError(failure ?? "EIO", "write", this.path);
    if (fitting.length < bytes.length) throw systemError("ENOSPC", "write", this.path);
  }

  async read(into: Uint8Array, position: number): Promise<number> {
    this.#requireOpen("read");
    await this.#disk.enter("read", this.path);
    return this.#data.read(into, position);
  }

  async sync(): Promise<void> {
    this.#requireOpen("sync");
    const failure = this.#disk.enterNow("sync", this.path);
    const changes = this.#data.unsynced();
    await this.#disk.yieldMicrotasks();
    this.#disk.refuseIfStopped("sync", this.path);
    if (failure === undefined) {
      for (const change of changes) this.#data.settle(change);
      return;
    }
    this.#disk.fail(this.#data, changes);
    throw systemError(failure, "sync", this.path);
  }

  async size(): Promise<number> {
    this.#requireOpen("size");
    await this.#disk.enter(undefined, this.path);
    return this.#data.size;
  }

  async truncate(size: number): Promise<void> {
    this.#requireWritable("truncate");
    const failure = this.#disk.enterNow("truncate", this.path);
    const isFull = size > this.#data.size + Math.max(0, this.#disk.remainingCapacity());
    if (failure === undefined && !isFull) this.#data.truncate(size);
    await this.#disk.yieldMicrotasks();
    this.#disk.refuseIfStopped("truncate", this.path);
    if (failure !== undefined) throw systemError(failure, "truncate", this.path);
    if (isFull) throw systemError("ENOSPC", "truncate", this.path);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#disk.yieldMicrotasks();
  }

  #requireOpen(operation: DiskOperation | "size"): void {
    if (!this.#isClosed) return;
    throw new CronosError("CLOSED", `File ${this.path} cannot ${operation}: it was closed`);
  }

  #requireWritable(operation: DiskOperation): void {
    this.#requireOpen(operation);
    if (!this.#isWritable) throw systemError("EBADF", operation, this.path);
  }
}

function isChange(operation: DiskOperation): boolean {
  return operation === "remove" || operation === "rename" || operation === "syncDirectory";
}

/** Normalizes a path by removing repeated slashes, a trailing slash and "." components. */
function normalizePath(path: string): string {
  const parts = path.split("/").filter((part) => part !== "" && part !== ".");
  return (path.startsWith("/") ? "/" : "") + parts.join("/");
}

function parentOf(name: string): string {
  const slash = name.lastIndexOf("/");
  return slash === 0 ? "/" : slash < 0 ? "" : name.slice(0, slash);
}

/** Builds an error that looks like one from node:fs. */
function systemError(
  code: string,
  operation: string | undefined,
  path: string,
): Error & { code: string } {
  const text = `${code}: simulated, ${operation ?? "access"} '${path}'`;
  return Object.assign(new Error(text), { code, path });
}
