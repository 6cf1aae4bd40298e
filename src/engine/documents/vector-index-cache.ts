/**
 * Caches the vectors of recently searched indexes in memory. The cached copy of an index, its
 * image, reflects the durable state.
 *
 *   none ── a search ──> loading ── all rows are read ──> ready
 *                          └──────── too large ───────> off <──┘
 *   any ── 10 minutes without a search ──> none
 *
 * Searches read the rows until the image is ready, and always in transactions. A follower has no
 * images, because it is not notified of each write.
 */
import type { Key } from "../../base/key.ts";
import { InMemoryVectors } from "../../models/documents/vector/in-memory-vectors.ts";
import type { VectorBlock } from "../../models/documents/vector/in-memory-vectors.ts";
import type { VectorChange } from "../../models/documents/vector/vector-row-writer.ts";
import {
  ROW_PREFIX_BYTES,
  rowRangeOfPrefix,
  vectorRowPrefix,
} from "../../models/documents/rows.ts";
import { decodeFloat32s } from "../../mql/vector-value.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import type { Shard } from "../../shard/shard.ts";
import { rangeWithStops } from "../../store/tombstone-limited-scan.ts";
import { nextSlice, TIME_SLICE_MS } from "../../ports/scheduler.ts";
import { sizeInBudget } from "../common/memory-budget.ts";
import type { MemoryBudgetSetting } from "../common/memory-budget.ts";

/** The memory limit for all cached vectors, enough for 170,000 vectors of 384 dimensions. */
const BYTES_MAX = 256 * 1024 * 1024;
const IDLE_MS_MAX = 10 * 60 * 1000;
/** The number of rows to load between two checks of the clock. */
const STEP_ROWS = 64;

interface Entry {
  /** The cached vectors, or undefined if they exceeded the memory limit. */
  image: InMemoryVectors | undefined;
  /** The changes that arrived during loading, or undefined once loading has finished. */
  changes: VectorChange[] | undefined;
  /** The monotonic time of the last search, in ms. */
  usedAt: number;
}

export interface VectorIndexCacheDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly settings?: MemoryBudgetSetting | undefined;
}

export class VectorIndexCache {
  /** The index of the newest log record whose changes the cache may contain. */
  changedAt = 0;
  readonly #deps: VectorIndexCacheDependencies;
  readonly #entries = new Map<number, Entry>();
  readonly #loads = new Set<Promise<void>>();
  #timer: Timer | undefined;
  #isOn = false;

  constructor(deps: VectorIndexCacheDependencies) {
    this.#deps = deps;
  }

  /** Enables the cache. From then on, changed() must be called for every write. */
  start(): void {
    this.#isOn = true;
  }

  async close(): Promise<void> {
    this.#isOn = false;
    this.clear();
    await Promise.all(this.#loads);
  }

  clear(): void {
    this.#entries.clear();
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /**
   * Returns the cached vectors of an index, or undefined if they are not loaded yet or are too
   * large. The first call starts loading.
   */
  blocksOf(indexId: number, dimensions: number): readonly VectorBlock[] | undefined {
    if (!this.#isOn) return undefined;
    const usedAt = this.#deps.clock.monotonic();
    const entry = this.#entries.get(indexId);
    if (entry === undefined) {
      const fresh: Entry = { image: new InMemoryVectors(dimensions), changes: [], usedAt };
      this.#entries.set(indexId, fresh);
      const load = this.#load(indexId, fresh).finally(() => this.#loads.delete(load));
      this.#loads.add(load);
      this.#timer ??= this.#deps.clock.after(IDLE_MS_MAX, () => this.#sweep());
      return undefined;
    }
    entry.usedAt = usedAt;
    return entry.changes === undefined ? entry.image?.blocks() : undefined;
  }

  /** Applies changes to the cache. Must be called in commit order, when the changes are durable. */
  changed(changes: readonly VectorChange[]): void {
    this.changedAt = this.#deps.shard.lastIndex;
    for (const change of changes) {
      const entry = this.#entries.get(change.indexId);
      if (entry?.changes !== undefined) entry.changes.push(change);
      else if (entry !== undefined) this.#apply(entry, change);
    }
  }

  #apply(entry: Entry, { idKey, vector }: Pick<VectorChange, "idKey" | "vector">): void {
    if (vector === undefined) entry.image?.delete(idKey);
    else entry.image?.set(idKey, vector);
    if (this.#bytes > sizeInBudget(BYTES_MAX, this.#deps.settings)) entry.image = undefined;
  }

  get #bytes(): number {
    let bytes = 0;
    for (const { image } of this.#entries.values()) bytes += image?.bytes ?? 0;
    return bytes;
  }

  async #load(indexId: number, entry: Entry): Promise<void> {
    const { shard, clock } = this.#deps;
    const snapshot = shard.snapshot();
    try {
      let began = clock.monotonic();
      let count = 0;
      for (const row of rangeWithStops(snapshot, rowRangeOfPrefix(vectorRowPrefix(indexId)))) {
        if (row !== undefined) {
          const idKey: Key = row[0].slice(ROW_PREFIX_BYTES);
          this.#apply(entry, { idKey, vector: decodeFloat32s(row[1]) });
        }
        if (++count % STEP_ROWS !== 0 || clock.monotonic() - began < TIME_SLICE_MS) continue;
        if (entry.image === undefined || this.#entries.get(indexId) !== entry) break;
        await nextSlice(clock);
        began = clock.monotonic();
      }
      const changes = entry.changes ?? [];
      entry.changes = undefined;
      for (const change of changes) this.#apply(entry, change);
    } catch {
      // Discard the cache entry if a row could not be read. The next search reads the rows itself
      // and reports the error.
      if (this.#entries.get(indexId) === entry) this.#entries.delete(indexId);
    } finally {
      snapshot.release();
    }
  }

  #sweep(): void {
    const before = this.#deps.clock.monotonic() - IDLE_MS_MAX;
    for (const [id, { usedAt }] of this.#entries) if (usedAt <= before) this.#entries.delete(id);
    const isNeeded = this.#entries.size > 0;
    this.#timer = isNeeded ? this.#deps.clock.after(IDLE_MS_MAX, () => this.#sweep()) : undefined;
  }
}
