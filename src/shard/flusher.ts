/**
 * Writes frozen memtables to the base tree in the background, oldest first, and then trims the log.
 *
 *   idle ── start() ──> flushing ── nothing durable is left ──> idle
 *                          └── failed ──> waiting ── RETRY_MS, or start() ──> flushing
 *
 * A reader of the log calls hold() to keep its records from being trimmed. Holds are honoured up to
 * LOG_RETAINED_BYTES_MAX, or less when disk space is low.
 *
 * A failed flush loses nothing, because the rows stay in memory and in the log. It is retried on a
 * timer, since a shard whose memory is full has no commits that would trigger a flush. When flushes
 * have kept failing for FAILING_MS_MAX, `cause` is set and the shard rejects writes. A full disk
 * does not set `cause`, because deletions must remain possible.
 *
 * A failed trim is not a failed flush, because the rows are on disk. The next flush trims again.
 */
import { CronosError, toCronosError } from "../base/errors.ts";
import { logIndex } from "../base/ids.ts";
import type { LogIndex } from "../base/ids.ts";
import type { Log } from "../log/log.ts";
import type { Clock, Timer } from "../ports/clock.ts";
import type { Store } from "../store/store.ts";

/** The delay before a failed flush is retried. */
const RETRY_MS = 1000;
/** How long flushes may fail before writes are refused. */
const FAILING_MS_MAX = 3000;
/** The number of rows between calls of onProgress. It matches the size of one base tree commit. */
const PROGRESS_ROWS = 1000;
/**
 * The maximum size up to which the log is retained for its readers (see hold()). A larger log is
 * trimmed to half of this size.
 */
export const LOG_RETAINED_BYTES_MAX = 1024 * 1024 * 1024;

export interface MemtableFlusherOptions {
  readonly store: Store;
  readonly log: Pick<Log, "sync" | "trim" | "stats">;
  readonly clock: Clock;
  readonly durableIndex: () => LogIndex;
  /** Returns whether the base tree has space for this many bytes of rows. */
  readonly hasRoom: (rowBytes: number) => Promise<boolean>;
  /** Returns the limit that replaces LOG_RETAINED_BYTES_MAX while disk space is low. */
  readonly heldBytesMax: () => number | undefined;
  /**
   * The amount of log that is retained even if no reader needs it, if space allows. The default is
   * 0.
   */
  readonly logKeptBytes?: number;
  /** Called periodically while rows are written. */
  readonly onProgress?: () => void;
  readonly onFlush?: ((durationMs: number) => void) | undefined;
  readonly onFlushError?: ((cause: CronosError) => void) | undefined;
  readonly onTrimError?: ((cause: CronosError) => void) | undefined;
  /** Called when repeated flush failures start or stop blocking writes. */
  readonly onCause?: () => void;
}

export class MemtableFlusher {
  readonly #options: MemtableFlusherOptions;
  /** The running flush. It resolves with the error if it fails. */
  #running: Promise<CronosError | undefined> | undefined;
  #flushingLayer: Promise<boolean> | undefined;
  #retry: Timer | undefined;
  #closed = false;
  readonly #holds = new Set<() => LogIndex>();
  /** The time of the first failure since the last successful flush. */
  #failingSince: number | undefined;
  #cause: CronosError | undefined;
  #trimFailure: CronosError | undefined;

  constructor(options: MemtableFlusherOptions) {
    this.#options = options;
  }

  /** The latest flush error, once flushes have kept failing for FAILING_MS_MAX. */
  get cause(): CronosError | undefined {
    return this.#cause;
  }

  /** The error of the latest trim, if it has failed. */
  get trimFailure(): CronosError | undefined {
    return this.#trimFailure;
  }

  /**
   * Keeps the log records from index `from()` onwards from being trimmed. Returns a function that
   * lifts this protection.
   */
  hold(from: () => LogIndex): () => void {
    // Wrap `from`, so that each call adds its own entry to the set even if the same function is
    // passed twice.
    const first = (): LogIndex => from();
    this.#holds.add(first);
    return () => void this.#holds.delete(first);
  }

  /**
   * Starts flushing the frozen (read-only) memtables whose log records are durable, unless a flush
   * is already running.
   */
  start(): void {
    if (this.#running === undefined && this.#options.store.frozenCount > 0) void this.#start();
  }

  /** Resolves when the running flush, if any, has succeeded or failed. */
  async idle(): Promise<void> {
    await this.#running;
  }

  /** Resolves when writing the current memtable, if any, has succeeded or failed. */
  async layerDone(): Promise<void> {
    await this.#flushingLayer?.catch(() => this.#running);
  }

  /**
   * Flushes the frozen (read-only) memtables whose log records are durable by now. Throws if the
   * flush fails.
   */
  async flush(): Promise<void> {
    // Let a running flush finish and then flush again, because it may have started before the
    // newest memtable was frozen.
    await this.#running;
    const failure = await (this.#running ?? this.#start());
    if (failure !== undefined) throw failure;
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#retry?.cancel();
    await this.#running;
  }

  #start(): Promise<CronosError | undefined> {
    this.#retry?.cancel();
    const running = this.#flushAll().finally(() => {
      this.#running = undefined;
    });
    this.#running = running;
    // Register the flush so that a simulated clock waits for it. Writers may be waiting for the
    // memory that it frees.
    this.#options.clock.write(running);
    return running;
  }

  async #flushAll(): Promise<CronosError | undefined> {
    const { store, onFlushError, clock } = this.#options;
    try {
      // A full log may refuse all writes, and then there are no new rows whose flush would trim it.
      if (store.frozenCount === 0 && this.#trimFailure !== undefined && !this.#closed)
        await this.#trim(store.appliedIndex);
      while (store.frozenCount > 0 && !this.#closed) {
        this.#flushingLayer = this.#flushOldest();
        if (!(await this.#flushingLayer)) break;
      }
      return undefined;
    } catch (error) {
      const failure = toCronosError(error);
      this.#failed(failure);
      if (!this.#closed) this.#retry = clock.after(RETRY_MS, () => this.start());
      onFlushError?.(failure);
      return failure;
    }
  }

  #failed(failure: CronosError): void {
    if (failure.code === "DISK_FULL") return;
    const now = this.#options.clock.monotonic();
    this.#failingSince ??= now;
    if (now - this.#failingSince >= FAILING_MS_MAX) this.#setCause(failure);
  }

  #setCause(cause: CronosError | undefined): void {
    const isNew = (cause === undefined) !== (this.#cause === undefined);
    this.#cause = cause;
    if (isNew) this.#options.onCause?.();
  }

  /** Flushes the oldest frozen memtable. Returns false if none was ready. */
  async #flushOldest(): Promise<boolean> {
    const { store, log, clock, durableIndex, hasRoom, onFlush, onProgress } = this.#options;
    if (!(await hasRoom(store.frozenRowBytes))) {
      throw new CronosError("DISK_FULL", "Disk is full: there is no room for the rows in memory");
    }
    const start = clock.monotonic();
    const durable = durableIndex();
    const before = store.appliedIndex;
    // Sync the log first, so that the base tree cannot be ahead of it after a power loss.
    await log.sync();
    let rows = 0;
    const onRow = (): void => {
      if (++rows % PROGRESS_ROWS === 0) onProgress?.();
    };
    // Flush at full speed when closing or when memtables are queued. A flush is normally paced by
    // the write rate, which drops to zero once writers are blocked.
    const applied = await store.flush(durable, onRow, () => this.#closed || store.frozenCount > 1);
    onProgress?.();
    if (applied === before) return false;
    this.#failingSince = undefined;
    this.#setCause(undefined);
    onFlush?.(clock.monotonic() - start);
    await this.#trim(applied);
    return true;
  }

  async #trim(applied: LogIndex): Promise<void> {
    const { log, onTrimError } = this.#options;
    try {
      await log.trim(await this.#firstNeeded(applied));
      this.#trimFailure = undefined;
    } catch (error) {
      this.#trimFailure = toCronosError(error);
      onTrimError?.(this.#trimFailure);
    }
  }

  /**
   * Returns the index of the first record that must stay in the log: because it is not flushed yet,
   * a reader still needs it, or it is within the newest `logKeptBytes`.
   */
  async #firstNeeded(applied: LogIndex): Promise<LogIndex> {
    const first = Math.min(applied + 1, ...Array.from(this.#holds, (from) => from()));
    const { log, heldBytesMax, logKeptBytes = 0 } = this.#options;
    if (first > applied && logKeptBytes === 0) return logIndex(first);
    const { bytes, firstIndex, headIndex } = await log.stats();
    /** Estimates the index at which the newest `keptBytes` of the log begin. */
    const firstOf = (keptBytes: number): number => {
      return Math.ceil(headIndex - ((headIndex - firstIndex) * keptBytes) / bytes);
    };
    const bytesMax = heldBytesMax() ?? LOG_RETAINED_BYTES_MAX;
    const held = bytes <= bytesMax ? first : Math.max(first, firstOf(bytesMax / 2));
    const keptBytes = Math.min(logKeptBytes, heldBytesMax() ?? logKeptBytes);
    if (keptBytes === 0) return logIndex(Math.max(1, Math.min(applied + 1, held)));
    const kept = bytes <= keptBytes ? firstIndex : firstOf(keptBytes);
    return logIndex(Math.max(1, Math.min(applied + 1, held, kept)));
  }
}
