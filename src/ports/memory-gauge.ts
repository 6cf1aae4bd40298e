/**
 * Measures the memory of the process against its budget (docs/design/memory.md).
 *
 * The budget is compared with the heap and the buffers, and not with the resident memory. The
 * allocator keeps freed memory for reuse, so that would report pressure long after it has ended.
 * The system's limit applies to the resident memory of all of the server's processes.
 */
import { monotonicTime } from "./machine-time.ts";
import {
  garbageCollector,
  readAnonymousBytes,
  readManagedMemory,
  systemMemoryBytes,
} from "./system-memory.ts";
import type { ManagedMemory } from "./system-memory.ts";

type AllocationPlace = "heapBytes" | "bufferBytes";

/** The state of the memory, as the parts that can save some see it. */
export interface MemoryPressure {
  /** Whether the budget is nearly used. Whatever can wait or use the disk should do so. */
  readonly isHigh: boolean;
  /** Whether the system or V8 would end the process if it took much more. */
  readonly isExhausted: boolean;
  /** Whether the memory would be exhausted after allocating `bytes`, by default on the heap. */
  wouldExhaust?(bytes: number, place?: AllocationPlace): boolean;
}

export interface MemoryGaugeSources {
  readonly monotonic: () => number;
  readonly read: () => ManagedMemory;
  readonly systemBytes: () => number;
  /** Returns the resident memory of the process without pages of files, if it is known. */
  readonly anonymousBytes?: () => number | undefined;
  /** Runs a full garbage collection. It is undefined if the runtime cannot do that. */
  readonly collect?: (() => void) | undefined;
}

const SAMPLE_INTERVAL_MS = 5;
/** Reading the resident memory takes longer, and is needed only if much of it is in use. */
const RESIDENT_INTERVAL_MS = 20;
/** New allocations can reuse only some of the freed memory that the allocator keeps. */
const UNUSABLE_FREED_PART = 0.75;
/** The memory that is not measured: Node itself, thread stacks and LMDB's dirty pages. */
const UNMEASURED_BYTES = 40 * 1024 * 1024;
/** V8's heap limit includes the young generation, which lasting objects cannot use. */
const YOUNG_BYTES = 48 * 1024 * 1024;
/** Pressure begins at this part of a budget. The rest is for work in progress and fragmentation. */
const PRESSURE_PART = 0.8;
/** Above this part of the system's memory, the rest is kept for requests that have begun. */
const SHORT_PART = 0.65;
const EXHAUSTED_PART = 0.85;
/** Under pressure, garbage is collected whenever memory has grown by this part of the budget. */
const GARBAGE_PART = 1 / 12;

export class MemoryGauge implements MemoryPressure {
  readonly #sources: MemoryGaugeSources;
  #budgetBytes: number | undefined;
  #ownsProcess = false;
  #sampledAt = Number.NEGATIVE_INFINITY;
  /** The lowest use since the last forced collection. Buffers are freed a little after it. */
  #lowestBytes = 0;
  #othersBytes: (() => number) | undefined;
  /** The memory that counts toward the system's limit, and that `read` does not measure. */
  #unmanaged = { bytes: 0, sampledAt: Number.NEGATIVE_INFINITY };
  #isHigh = false;
  #isShort = false;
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

  /** Whether a server should finish its long requests one at a time. See ports/scheduler.ts. */
  get isShort(): boolean {
    this.sample();
    return this.#isShort;
  }

  get isExhausted(): boolean {
    this.sample();
    // The caller refuses work, so make sure that the memory is not the garbage of earlier work.
    if (this.#isExhausted) this.#collectGarbage();
    return this.#isExhausted;
  }

  wouldExhaust(bytes: number, place: AllocationPlace = "heapBytes"): boolean {
    const isTooMuch = (): boolean => {
      const now = this.#sources.read();
      this.#sampleUnmanaged(now);
      return this.#systemPart({ ...now, [place]: now[place] + bytes }) > EXHAUSTED_PART;
    };
    if (this.#sources.collect === undefined || !isTooMuch()) return false;
    this.#collectGarbage();
    return isTooMuch();
  }

  limitTo(budgetBytes: number): void {
    this.#budgetBytes = budgetBytes;
  }

  /** Makes the memory of the server's other processes count toward the system's limit. */
  shareSystemWith(othersBytes: () => number): void {
    this.#othersBytes = othersBytes;
  }

  /**
   * Lets the gauge collect garbage to stay within the budget, as a server does. In an application, it
   * collects only before it refuses work because the process is about to be killed.
   */
  ownProcess(): void {
    this.#ownsProcess = true;
  }

  /** Measures the memory, unless that was just done. */
  sample(): void {
    const { monotonic, read } = this.#sources;
    if (monotonic() - this.#sampledAt < SAMPLE_INTERVAL_MS) return;
    const usedBytes = this.#judge(read());
    this.#lowestBytes = Math.min(this.#lowestBytes, usedBytes);
    const hasGrown = usedBytes - this.#lowestBytes > this.budgetBytes * GARBAGE_PART;
    if (this.#ownsProcess && (this.#isHigh || this.#isShort) && hasGrown) this.#collectGarbage();
    this.#sampledAt = monotonic();
  }

  #collectGarbage(): void {
    this.#sources.collect?.();
    this.#unmanaged.sampledAt = Number.NEGATIVE_INFINITY;
    this.#lowestBytes = this.#judge(this.#sources.read());
  }

  /** Returns the used part of the system's memory or of V8's heap limit, whichever is larger. */
  #systemPart(memory: ManagedMemory): number {
    const { heapBytes, heapBytesMax } = memory;
    const heapPart = heapBytes / Math.max(heapBytesMax - YOUNG_BYTES, heapBytesMax / 2);
    const bytes = usedBytesOf(memory) + this.#unmanaged.bytes;
    return Math.max(heapPart, bytes / this.#sources.systemBytes());
  }

  #sampleUnmanaged(memory: ManagedMemory): void {
    const { monotonic, anonymousBytes, systemBytes } = this.#sources;
    const usedBytes = usedBytesOf(memory);
    if (usedBytes < Math.min(this.budgetBytes, systemBytes() / 2) / 2) {
      this.#unmanaged.bytes = 0;
      return;
    }
    const sampledAt = monotonic();
    if (sampledAt - this.#unmanaged.sampledAt < RESIDENT_INTERVAL_MS) return;
    const freedBytes = Math.max(0, (anonymousBytes?.() ?? 0) - usedBytes);
    const bytes = freedBytes * UNUSABLE_FREED_PART + (this.#othersBytes?.() ?? 0);
    this.#unmanaged = { bytes, sampledAt };
  }

  /** Updates the state, and returns the memory in use. */
  #judge(memory: ManagedMemory): number {
    const usedBytes = usedBytesOf(memory);
    this.#sampleUnmanaged(memory);
    const systemPart = this.#systemPart(memory);
    this.#isHigh = Math.max(systemPart, usedBytes / this.budgetBytes) > PRESSURE_PART;
    // Without forced collections the memory may be mostly garbage, which is no reason to refuse.
    this.#isExhausted = this.#sources.collect !== undefined && systemPart > EXHAUSTED_PART;
    this.#isShort = this.#ownsProcess && systemPart > SHORT_PART;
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
  anonymousBytes: readAnonymousBytes,
  collect: garbageCollector(),
});
