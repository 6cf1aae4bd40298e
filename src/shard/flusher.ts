/**
 * Writes frozen memtables to the base tree in the background, oldest first, and trims the log
 * behind them.
 *
 *   idle ── start() ──> flushing ── nothing durable is left ──> idle
 *                          └── failed ──> waiting ── RETRY_MS, or start() ──> flushing
 *
 * Who reads the log from a kept position on holds it there (hold()), within LOG_HELD_BYTES_MAX or,
 * when there is little space, less.
 *
 * A failure loses nothing, the rows stay in memory and in the log. It is tried again without being
 * asked, since a shard whose memory is full gets no commits that would ask. When nothing but
 * failures has come for FAILING_MS_MAX there is a `cause` not to write any more; a full disk is
 * none, since deletions make it better.
 */
import { CronosError, toCronosError } from "../base/errors.ts";
import { logIndex } from "../base/ids.ts";
import type { LogIndex } from "../base/ids.ts";
import type { Log } from "../log/log.ts";
import type { Clock, Timer } from "../ports/clock.ts";
import type { Store } from "../store/store.ts";

/** How long after a failure it is tried again. */
const RETRY_MS = 1000;
/** How long flushes may fail before writes are refused. */
const FAILING_MS_MAX = 3000;
/** Rows between two calls of onProgress: what the base tree commits at a time. */
const PROGRESS_ROWS = 1000;
/** The log is not longer than this for the sake of those who hold it; half of it stays for them. */
export const LOG_HELD_BYTES_MAX = 1024 * 1024 * 1024;

export interface FlusherOptions {
  readonly store: Store;
  readonly log: Pick<Log, "sync" | "trim" | "stats">;
  readonly clock: Clock;
  readonly durableIndex: () => LogIndex;
  /** Whether the base tree has room for so many bytes of rows. */
  readonly hasRoom: (rowBytes: number) => Promise<boolean>;
  /** How long the log may be for the sake of those who hold it, if there is little space. */
  readonly heldBytesMax: () => number | undefined;
  /** How much of the log stays in any case, as far as there is space. Default 0. */
  readonly logKeptBytes?: number;
  /** Called again and again while rows are written. */
  readonly onProgress?: () => void;
  readonly onFlush?: ((durationMs: number) => void) | undefined;
  readonly onFlushError?: ((cause: CronosError) => void) | undefined;
  /** Told when `cause` comes and goes. */
  readonly onCause?: () => void;
}

export class Flusher {
  readonly #options: FlusherOptions;
  /** Resolves with what went wrong, if anything did. */
  #running: Promise<CronosError | undefined> | undefined;
  #flushingLayer: Promise<boolean> | undefined;
  #retry: Timer | undefined;
  #closed = false;
  readonly #holds = new Set<() => LogIndex>();
  /** When the first of the failures came that no success has followed. */
  #failingSince: number | undefined;
  #cause: CronosError | undefined;

  constructor(options: FlusherOptions) {
    this.#options = options;
  }

  /** Why the base tree takes nothing, if it has not for some time. */
  get cause(): CronosError | undefined {
    return this.#cause;
  }

  /** Keeps the log from the record on that `from` tells, until the result is called. */
  hold(from: () => LogIndex): () => void {
    // A function of its own for each call: the same one may hold twice.
    const first = (): LogIndex => from();
    this.#holds.add(first);
    return () => void this.#holds.delete(first);
  }

  /** Flushes what is frozen and durable, unless that is being done. */
  start(): void {
    if (this.#running === undefined && this.#options.store.frozenCount > 0) void this.#start();
  }

  /** Resolves when the flush that is running now, if any, has ended, well or not. */
  async idle(): Promise<void> {
    await this.#running;
  }

  /** The same for the one memtable that is being written. */
  async layerDone(): Promise<void> {
    await this.#flushingLayer?.catch(() => this.#running);
  }

  /** Flushes what is frozen and durable now; throws what went wrong. */
  async flush(): Promise<void> {
    // A flush that is running may have begun before the newest layer was there.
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
    // Writers may be waiting for the room that it makes.
    this.#options.clock.write(running);
    return running;
  }

  async #flushAll(): Promise<CronosError | undefined> {
    const { store, onFlushError, clock } = this.#options;
    try {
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
    if (now - this.#failingSince >= FAILING_MS_MAX) this.#become(failure);
  }

  #become(cause: CronosError | undefined): void {
    const isNew = (cause === undefined) !== (this.#cause === undefined);
    this.#cause = cause;
    if (isNew) this.#options.onCause?.();
  }

  /** Tells whether there was a layer to flush. */
  async #flushOldest(): Promise<boolean> {
    const { store, log, clock, durableIndex, hasRoom, onFlush, onProgress } = this.#options;
    if (!(await hasRoom(store.frozenRowBytes))) {
      throw new CronosError("DISK_FULL", "Disk is full: there is no room for the rows in memory");
    }
    const start = clock.monotonic();
    const durable = durableIndex();
    const before = store.appliedIndex;
    // The base tree must not get ahead of what the log has after a power loss.
    await log.sync();
    let rows = 0;
    const onRow = (): void => {
      if (++rows % PROGRESS_ROWS === 0) onProgress?.();
    };
    // Writers that wait for room write nothing, so their rate cannot set the pace.
    const applied = await store.flush(durable, onRow, () => this.#closed || store.frozenCount > 1);
    onProgress?.();
    if (applied === before) return false;
    this.#failingSince = undefined;
    this.#become(undefined);
    onFlush?.(clock.monotonic() - start);
    await log.trim(await this.#firstNeeded(applied));
    return true;
  }

  /** What the log must begin with: all that the base tree has not, and what is held. */
  async #firstNeeded(applied: LogIndex): Promise<LogIndex> {
    const first = Math.min(applied + 1, ...Array.from(this.#holds, (from) => from()));
    const { log, heldBytesMax, logKeptBytes = 0 } = this.#options;
    if (first > applied && logKeptBytes === 0) return logIndex(first);
    const { bytes, firstIndex, headIndex } = await log.stats();
    /** The first of the newest records that together have so many bytes. */
    const firstOf = (keptBytes: number): number => {
      return Math.ceil(headIndex - ((headIndex - firstIndex) * keptBytes) / bytes);
    };
    const bytesMax = heldBytesMax() ?? LOG_HELD_BYTES_MAX;
    const held = bytes <= bytesMax ? first : Math.max(first, firstOf(bytesMax / 2));
    const keptBytes = Math.min(logKeptBytes, heldBytesMax() ?? logKeptBytes);
    if (keptBytes === 0) return logIndex(Math.max(1, Math.min(applied + 1, held)));
    const kept = bytes <= keptBytes ? firstIndex : firstOf(keptBytes);
    return logIndex(Math.max(1, Math.min(applied + 1, held, kept)));
  }
}
