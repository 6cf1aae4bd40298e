/**
 * Measures the memory of the process against its budget (docs/design/memory.md).
 *
 * It measures the heap and the buffers, and not the resident memory. The allocator keeps freed
 * memory for reuse, so resident memory would report pressure long after that has ended.
 */
import { monotonicTime } from "./machine-time.ts";
import { readManagedMemory, systemMemoryBytes } from "./system-memory.ts";
import type { ManagedMemory } from "./system-memory.ts";

/** The state of the memory, as the parts that can save some see it. */
export interface MemoryPressure {
  /** Whether the budget is nearly used. Whatever can wait or use the disk should do so. */
  readonly isHigh: boolean;
  /** Whether the system or V8 would end the process if it took much more. */
  readonly isExhausted: boolean;
  /** Whether the memory would be exhausted after allocating `bytes` on the heap. */
  wouldExhaust?(bytes: number): boolean;
}

export interface MemoryGaugeSources {
  readonly monotonic: () => number;
  readonly read: () => ManagedMemory;
  readonly systemBytes: () => number;
}

const SAMPLE_INTERVAL_MS = 5;
/** The memory that is not measured: Node itself, thread stacks and LMDB's dirty pages. */
const UNMEASURED_BYTES = 40 * 1024 * 1024;
/** V8's heap limit includes the young generation, which lasting objects cannot use. */
const YOUNG_BYTES = 48 * 1024 * 1024;
/** Pressure begins at this part of a budget. The rest is for work in progress and fragmentation. */
const PRESSURE_PART = 0.8;
const EXHAUSTED_PART = 0.9;
/** Under pressure, garbage is collected whenever memory has grown by this part of the budget. */
const GARBAGE_PART = 1 / 12;

export class MemoryGauge implements MemoryPressure {
  readonly #sources: MemoryGaugeSources;
  #budgetBytes: number | undefined;
  #collect: (() => void) | undefined;
  #sampledAt = Number.NEGATIVE_INFINITY;
  /** The lowest use since the last forced collection. Buffers are freed a little after it. */
  #lowestBytes = 0;
  #isHigh = false;
  #isExhausted = false;

  constructor(sources: MemoryGaugeSources) {
    this.#sources = sources;
  }

  /** The budget of the whole process. In an application, it is the limit of the system. */
  get budgetBytes(): number {
    return this.#budgetBytes ?? this.#sources.systemBytes();
  }

  get isHigh(): boolean {
    this.sample();
    return this.#isHigh;
  }

  get isExhausted(): boolean {
    this.sample();
    // The caller refuses work, so make sure that the memory is not the garbage of earlier work.
    if (this.#isExhausted) this.#collectGarbage();
    return this.#isExhausted;
  }

  wouldExhaust(bytes: number): boolean {
    const isTooMuch = (): boolean => {
      const now = this.#sources.read();
      return this.#systemPart({ ...now, heapBytes: now.heapBytes + bytes }) > EXHAUSTED_PART;
    };
    if (this.#collect === undefined || !isTooMuch()) return false;
    this.#collectGarbage();
    return isTooMuch();
  }

  limitTo(budgetBytes: number): void {
    this.#budgetBytes = budgetBytes;
  }

  /** Lets the gauge force a full garbage collection. Only a server, which owns its process, does. */
  collectWith(collect: () => void): void {
    this.#collect = collect;
  }

  /** Measures the memory, unless that was just done. */
  sample(): void {
    const { monotonic, read } = this.#sources;
    if (monotonic() - this.#sampledAt < SAMPLE_INTERVAL_MS) return;
    const usedBytes = this.#judge(read());
    this.#lowestBytes = Math.min(this.#lowestBytes, usedBytes);
    const hasGrown = usedBytes - this.#lowestBytes > this.budgetBytes * GARBAGE_PART;
    if (this.#isHigh && hasGrown) this.#collectGarbage();
    this.#sampledAt = monotonic();
  }

  #collectGarbage(): void {
    if (this.#collect === undefined) return;
    this.#collect();
    this.#lowestBytes = this.#judge(this.#sources.read());
  }

  /** Returns the used part of the system's memory or of V8's heap limit, whichever is larger. */
  #systemPart(memory: ManagedMemory): number {
    const { heapBytes, heapBytesMax } = memory;
    const heapPart = heapBytes / Math.max(heapBytesMax - YOUNG_BYTES, heapBytesMax / 2);
    return Math.max(heapPart, usedBytesOf(memory) / this.#sources.systemBytes());
  }

  /** Updates the state, and returns the memory in use. */
  #judge(memory: ManagedMemory): number {
    const usedBytes = usedBytesOf(memory);
    const systemPart = this.#systemPart(memory);
    this.#isHigh = Math.max(systemPart, usedBytes / this.budgetBytes) > PRESSURE_PART;
    // Without forced collections the memory may be mostly garbage, which is no reason to refuse.
    this.#isExhausted = this.#collect !== undefined && systemPart > EXHAUSTED_PART;
    return usedBytes;
  }
}

function usedBytesOf({ heapBytes, bufferBytes }: ManagedMemory): number {
  return heapBytes + bufferBytes + UNMEASURED_BYTES;
}

/** The gauge of this process, which all of its databases share. */
export const processMemory = new MemoryGauge({
  monotonic: monotonicTime,
  read: readManagedMemory,
  systemBytes: systemMemoryBytes,
});
