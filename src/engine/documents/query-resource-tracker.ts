/**
 * Tracks the resources of document queries: statistics for /metrics, query memory and idle cursors.
 * When query memory runs out, the longest-idle cursor that holds memory is evicted.
 */
import { mqlError } from "../../mql/mql-error.ts";
import { STAGE_MEMORY_BYTES_MAX } from "../../mql/pipeline/stage-memory.ts";
import type { SharedMemoryBudget, SpillSettings } from "../../mql/query-context.ts";
import type { ExaminedCounts } from "../../models/documents/plan/scan.ts";
import type { ChangeLogRows } from "../../models/documents/rows.ts";
import type { Clock } from "../../ports/clock.ts";
import type { MemoryPressure } from "../../ports/memory-gauge.ts";
import { sizeInBudget } from "../common/memory-budget.ts";
import type { MemoryBudgetSetting } from "../common/memory-budget.ts";
import { noMetrics } from "../common/metrics.ts";
import type { EngineMetrics } from "../common/metrics.ts";
import { defaultEngineSettings } from "../common/settings.ts";
import type { EngineSettings } from "../common/settings.ts";
import type { SpillFileManager } from "../common/spill-file-manager.ts";

/** How long a cursor must be idle before it can be evicted. */
export const CURSOR_EVICTION_IDLE_MS = 5_000;
/**
 * Counters are flushed to the metrics at this value, so that they remain V8's fast small integers.
 */
const COUNTER_FLUSH_THRESHOLD = 2 ** 30;
/** The fraction of total query memory above which a sort or stage spills to disk. */
const SPILL_FRACTION = 1 / 8;
/** When this fraction of total query memory is in use, every query spills as early as it can. */
const LOW_MEMORY_FRACTION = 1 / 2;

/** A cursor that is waiting for its client's next read. */
export interface IdleCursor {
  /** The bytes of shared query memory that the cursor holds. */
  readonly heldBytes: number;
  /** Frees the cursor's resources. The client's next read throws `reason`. */
  endWith(reason: Error): void;
}

export type QueryMemorySettings = Pick<EngineSettings, "queryMemoryBytes"> & MemoryBudgetSetting;

export interface QueryResourceTrackerDependencies {
  readonly clock: Clock;
  /** The shared query memory, which buffered results count against. */
  readonly memory?: (SharedMemoryBudget & { readonly held?: number }) | undefined;
  readonly spillFiles?: SpillFileManager | undefined;
  readonly settings?: QueryMemorySettings | undefined;
  readonly pressure?: MemoryPressure | undefined;
  readonly metrics?: EngineMetrics | undefined;
}

export class QueryResourceTracker {
  /** Counters that all reads increment directly, because they do so on their hottest path. */
  readonly examined: ExaminedCounts = { keys: 0, documents: 0 };
  readonly metrics: EngineMetrics;
  /** The open change feeds. */
  readonly watches = new Set<{
    readonly nextNumber: number;
    readonly scope: string;
    readonly log: { readonly rows: ChangeLogRows };
  }>();
  readonly #clock: Clock;
  readonly #memory: QueryResourceTrackerDependencies["memory"];
  readonly #spillFiles: SpillFileManager | undefined;
  readonly #pressure: MemoryPressure | undefined;
  #stageBytesMax = STAGE_MEMORY_BYTES_MAX;
  #spilling: SpillSettings | undefined;
  /** The idle cursors, oldest first, with the monotonic time of their last read. */
  readonly #idleCursors = new Map<IdleCursor, number>();

  constructor({
    clock,
    memory,
    spillFiles,
    settings,
    pressure,
    metrics = noMetrics,
  }: QueryResourceTrackerDependencies) {
    this.#clock = clock;
    this.#memory = memory;
    this.#spillFiles = spillFiles;
    this.#pressure = pressure;
    if (settings !== undefined) this.changeSettings(settings);
    this.metrics = metrics;
    memory?.onFull?.(() => this.#evictIdleCursor());
  }

  changeSettings(settings: QueryMemorySettings): void {
    const { queryMemoryBytes } = settings;
    this.#stageBytesMax = shareOfStage(queryMemoryBytes);
    const files = this.#spillFiles;
    // A small budget makes queries spill sooner. It does not lower the limit at which they fail.
    const isDefault = queryMemoryBytes === defaultEngineSettings.queryMemoryBytes;
    const bytesMax = isDefault
      ? sizeInBudget(queryMemoryBytes, settings)
      : queryMemoryBytes || Number.POSITIVE_INFINITY;
    this.#spilling = files && {
      afterBytes: Math.min(STAGE_MEMORY_BYTES_MAX, bytesMax * SPILL_FRACTION),
      isMemoryScarce: () =>
        (this.#memory?.held ?? 0) > bytesMax * LOW_MEMORY_FRACTION ||
        this.#pressure?.isHigh === true,
      open: () => files.create(),
    };
  }

  get openCursors(): number {
    return this.#idleCursors.size;
  }

  /** Returns a wrapper of the shared query memory that tracks one cursor's share. */
  memoryOfCursor(allowsDisk = true): CursorMemoryBudget | undefined {
    const spilling = allowsDisk ? this.#spilling : "refused";
    return this.#memory && new CursorMemoryBudget(this.#memory, this.#stageBytesMax, spilling);
  }

  /**
   * Counts documents that were returned to a client, and registers the cursor as idle if one is
   * given.
   */
  recordReturned(documents: number, unread?: IdleCursor): void {
    if (documents > 0) this.metrics.count("documentsReturned", documents);
    if (unread !== undefined) this.#idleCursors.set(unread, this.#clock.monotonic());
    if (this.examined.documents + this.examined.keys > COUNTER_FLUSH_THRESHOLD)
      this.flushExamined();
  }

  /** Removes a cursor from the idle list because it is being read or was closed. */
  removeIdle(cursor: IdleCursor): void {
    this.#idleCursors.delete(cursor);
  }

  flushExamined(): void {
    const { examined, metrics } = this;
    metrics.count("documentsExamined", examined.documents);
    metrics.count("indexKeysExamined", examined.keys);
    examined.documents = 0;
    examined.keys = 0;
  }

  /** Evicts the longest-idle cursor that holds memory. Returns false if no cursor qualifies. */
  #evictIdleCursor(): boolean {
    const now = this.#clock.monotonic();
    for (const [cursor, since] of this.#idleCursors) {
      if (now - since < CURSOR_EVICTION_IDLE_MS) return false;
      if (cursor.heldBytes === 0) continue;
      this.#idleCursors.delete(cursor);
      const seconds = Math.floor((now - since) / 1_000);
      const text = `Cursor was closed to make room for other queries: it was idle for ${seconds} s`;
      cursor.endWith(mqlError("CursorKilled", text, { kind: "OVERLOADED" }));
      return true;
    }
    return false;
  }
}

/**
 * Returns the memory limit of a stage that cannot spill: half of total query memory, but at least
 * `STAGE_MEMORY_BYTES_MAX`.
 */
function shareOfStage(queryMemoryBytes: number): number {
  if (queryMemoryBytes === 0) return Number.POSITIVE_INFINITY;
  return Math.max(STAGE_MEMORY_BYTES_MAX, Math.floor(queryMemoryBytes / 2));
}

class CursorMemoryBudget implements SharedMemoryBudget {
  heldBytes = 0;
  readonly stageBytesMax: number;
  readonly spilling: SharedMemoryBudget["spilling"];
  readonly #whole: SharedMemoryBudget;

  constructor(
    whole: SharedMemoryBudget,
    stageBytesMax: number,
    spilling: SharedMemoryBudget["spilling"],
  ) {
    this.spilling = spilling;
    this.#whole = whole;
    this.stageBytesMax = stageBytesMax;
  }

  hold(bytes: number): void {
    this.#whole.hold(bytes);
    this.heldBytes += bytes;
  }

  release(bytes: number): void {
    this.#whole.release(bytes);
    this.heldBytes -= bytes;
  }
}
