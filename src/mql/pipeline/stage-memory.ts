/** Tracks and limits the memory that a pipeline stage uses. */
import { isDecoded } from "../mql-document.ts";
import type { MqlDocument } from "../mql-document.ts";
import { mqlError } from "../mql-error.ts";
import type { QueryContext, SharedMemoryBudget, SpillSettings } from "../query-context.ts";
import { MemoryReservation } from "../memory-reservation.ts";
import type { PausableIterable } from "../steps.ts";
import { measureValueMemory } from "../value-memory.ts";

/** The memory that MongoDB allows a stage before it spills to disk. */
export const STAGE_MEMORY_BYTES_MAX = 100 * 1024 * 1024;

/** Returns the memory limit of one sort or stage. */
export function stageMemoryLimitBytes(memory: SharedMemoryBudget | undefined): number {
  return memory?.stageBytesMax ?? STAGE_MEMORY_BYTES_MAX;
}

/** Returns the spill settings, or undefined if the query may not use the disk. */
export function spillSettingsOf(memory: SharedMemoryBudget | undefined): SpillSettings | undefined {
  return memory?.spilling === "refused" ? undefined : memory?.spilling;
}

/** The error of a stage that holds more than `bytesMax`. */
export function memoryLimitError(stage: string, bytesMax: number, isRefused = false): Error {
  let text =
    `Exceeded memory limit for ${stage}: it may hold ${bytesMax} bytes; ` +
    "query less at a time, or raise --query-max-memory";
  if (isRefused && stage === "$sort") {
    const reason = "but did not opt in to external sorting.";
    text = `Sort exceeded memory limit of ${bytesMax} bytes, ${reason}`;
  } else if (isRefused) {
    text =
      `Exceeded memory limit for ${stage}, but didn't allow external spilling; ` +
      "pass allowDiskUse:true to opt in";
  }
  return mqlError("QueryExceededMemoryLimitNoDiskUseAllowed", text, { kind: "TOO_LARGE" });
}

/** The memory overhead of a Buffer object, excluding its contents. */
const DOCUMENT_BYTES = 96;

/** Tracks the memory of one run of a stage, and charges it to the budget that all queries share. */
export class StageMemoryTracker {
  readonly #stage: string;
  readonly #reservation: MemoryReservation;
  readonly #bytesMax: number;
  readonly #isRefused: boolean;
  #bytes = 0;

  /**
   * The caller must call end() when the stage finishes. `canSpill` is true if the stage can move
   * its data to disk.
   */
  constructor(stage: string, memory: SharedMemoryBudget | undefined, canSpill = false) {
    this.#stage = stage;
    this.#reservation = new MemoryReservation(memory);
    // A stage that spills gets twice the limit, because the data left in memory, such as a single
    // group, cannot be split.
    const isSpilling = canSpill && spillSettingsOf(memory) !== undefined;
    this.#bytesMax = stageMemoryLimitBytes(memory) * (isSpilling ? 2 : 1);
    this.#isRefused = canSpill && memory?.spilling === "refused";
  }

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Adds to the memory in use, and throws if it exceeds the limit. A negative number releases
   * memory.
   */
  add(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes > this.#bytesMax) {
      throw memoryLimitError(this.#stage, this.#bytesMax, this.#isRefused);
    }
    this.#reservation.set(this.#bytes);
  }

  end(): void {
    this.#reservation.end();
  }
}

/**
 * Runs a stage with a memory tracker, which is released when the stage ends or its consumer stops
 * reading.
 */
export function* withMemoryTracker<T>(
  stage: string,
  { memory }: Pick<QueryContext, "memory">,
  run: (held: StageMemoryTracker) => PausableIterable<T>,
): PausableIterable<T> {
  const held = new StageMemoryTracker(stage, memory);
  try {
    yield* run(held);
  } finally {
    held.end();
  }
}

/** Estimates the memory use of a document. */
export function estimateDocumentMemory(document: MqlDocument): number {
  if (isDecoded(document)) return measureValueMemory(document);
  return DOCUMENT_BYTES + document.length;
}
