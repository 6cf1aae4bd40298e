/**
 * What the documents of an open database are used for: the figures of /metrics, and the cursors
 * that wait for their clients. When queries need memory that there is not, the cursor whose client
 * has not read for longest is ended, if it holds some.
 */
import { mqlError } from "../../mql/mql-error.ts";
import { STAGE_BYTES_MAX } from "../../mql/pipeline/held-bytes.ts";
import type { SharedMemory, Spilling } from "../../mql/query-context.ts";
import type { ReadCounts } from "../../models/documents/plan/scan.ts";
import type { Clock } from "../../ports/clock.ts";
import { noMetrics } from "../common/metrics.ts";
import type { EngineMetrics } from "../common/metrics.ts";
import type { EngineSettings } from "../common/settings.ts";
import type { SpillFiles } from "../common/spill-files.ts";

/** A client that reads in time is not ended for others. */
export const UNREAD_MS = 5_000;
/** Counts are told before they are numbers that are slow to add to. */
const TOLD_MAX = 2 ** 30;
/** A sort or stage uses the disk beyond this part of the memory of all queries. */
const SPILL_PART = 1 / 8;
/** When all queries together hold this part of it, each uses the disk as early as it can. */
const SCARCE_PART = 1 / 2;

/** A cursor between two reads. */
export interface UnreadCursor {
  /** Bytes of the shared memory. */
  readonly heldBytes: number;
  /** Frees what it holds; its client gets the reason. */
  endWith(reason: Error): void;
}

export interface DocumentUseParts {
  readonly clock: Clock;
  /** Results that wait to be read count against it. */
  readonly memory?: (SharedMemory & { readonly held?: number }) | undefined;
  readonly spillFiles?: SpillFiles | undefined;
  readonly settings?: Pick<EngineSettings, "queryMemoryBytes"> | undefined;
  readonly metrics?: EngineMetrics | undefined;
}

export class DocumentUse {
  /** Added to by all reads, in place: they count on their hottest path. */
  readonly examined: ReadCounts = { keys: 0, documents: 0 };
  readonly metrics: EngineMetrics;
  /** Open feeds of changes. */
  readonly watches = new Set<{ readonly nextNumber: number }>();
  readonly #clock: Clock;
  readonly #memory: DocumentUseParts["memory"];
  readonly #spillFiles: SpillFiles | undefined;
  #stageBytesMax = STAGE_BYTES_MAX;
  #spilling: Spilling | undefined;
  /** Since when, monotonic ms; who waits for longest is the first. */
  readonly #unread = new Map<UnreadCursor, number>();

  constructor({ clock, memory, spillFiles, settings, metrics = noMetrics }: DocumentUseParts) {
    this.#clock = clock;
    this.#memory = memory;
    this.#spillFiles = spillFiles;
    if (settings !== undefined) this.changeSettings(settings);
    this.metrics = metrics;
    memory?.onFull?.(() => this.#endUnread());
  }

  changeSettings({ queryMemoryBytes }: Pick<EngineSettings, "queryMemoryBytes">): void {
    this.#stageBytesMax = shareOfStage(queryMemoryBytes);
    const files = this.#spillFiles;
    const bytesMax = queryMemoryBytes || Number.POSITIVE_INFINITY;
    this.#spilling = files && {
      afterBytes: Math.min(STAGE_BYTES_MAX, bytesMax * SPILL_PART),
      isMemoryScarce: () => (this.#memory?.held ?? 0) > bytesMax * SCARCE_PART,
      open: () => files.create(),
    };
  }

  get openCursors(): number {
    return this.#unread.size;
  }

  /** Memory for one cursor, which knows how much of it is its own. */
  memoryOfCursor(allowsDisk = true): CursorMemory | undefined {
    const spilling = allowsDisk ? this.#spilling : "refused";
    return this.#memory && new CursorMemory(this.#memory, this.#stageBytesMax, spilling);
  }

  /** A client has so many documents more, and may ask for others if the cursor is given. */
  returned(documents: number, unread?: UnreadCursor): void {
    if (documents > 0) this.metrics.count("documentsReturned", documents);
    if (unread !== undefined) this.#unread.set(unread, this.#clock.monotonic());
    if (this.examined.documents + this.examined.keys > TOLD_MAX) this.tellExamined();
  }

  /** It is read now, or was closed. */
  noLongerUnread(cursor: UnreadCursor): void {
    this.#unread.delete(cursor);
  }

  tellExamined(): void {
    const { examined, metrics } = this;
    metrics.count("documentsExamined", examined.documents);
    metrics.count("indexKeysExamined", examined.keys);
    examined.documents = 0;
    examined.keys = 0;
  }

  /** False: all clients read, or their cursors hold nothing. */
  #endUnread(): boolean {
    const now = this.#clock.monotonic();
    for (const [cursor, since] of this.#unread) {
      if (now - since < UNREAD_MS) return false;
      if (cursor.heldBytes === 0) continue;
      this.#unread.delete(cursor);
      const seconds = Math.floor((now - since) / 1_000);
      const text = `Cursor was closed to make room for other queries: it was idle for ${seconds} s`;
      cursor.endWith(mqlError("CursorKilled", text, { kind: "OVERLOADED" }));
      return true;
    }
    return false;
  }
}

/** Without a disk a stage may hold half of the memory of all queries. */
function shareOfStage(queryMemoryBytes: number): number {
  if (queryMemoryBytes === 0) return Number.POSITIVE_INFINITY;
  return Math.max(STAGE_BYTES_MAX, Math.floor(queryMemoryBytes / 2));
}

class CursorMemory implements SharedMemory {
  heldBytes = 0;
  readonly stageBytesMax: number;
  readonly spilling: SharedMemory["spilling"];
  readonly #whole: SharedMemory;

  constructor(whole: SharedMemory, stageBytesMax: number, spilling: SharedMemory["spilling"]) {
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
