/**
 * A stable external merge sort of documents. A few thousand documents are sorted at a time and
 * written as a run (spill-run-store.ts), and the runs are merged as the result is read. If there
 * are too many runs to read at once, extra passes first merge them into longer runs. An input that
 * fits in one run is never encoded.
 */
import { Heap } from "../../base/heap.ts";
import { countCpuWork } from "../../base/work-meter.ts";
import { encodeDocumentIfSmall, encodeDocumentInSteps } from "../large-values.ts";
import type { MqlDocument } from "../mql-document.ts";
import { shouldYieldToEventLoop } from "../pauses.ts";
import {
  estimateDocumentMemory,
  spillSettingsOf,
  stageMemoryLimitBytes,
} from "../pipeline/stage-memory.ts";
import { shouldYieldAfterDocument } from "../pipeline/stage.ts";
import type { SharedMemoryBudget } from "../query-context.ts";
import { MemoryReservation } from "../memory-reservation.ts";
import { mergeSortInSteps } from "../sorted-runs.ts";
import type { PausableIterable, Pausable } from "../steps.ts";
import type { KeyOrder } from "./key-order.ts";
import { SpillRunReader, SpillRunStore, SpillRunWriter } from "./spill-run-store.ts";
import type { SpillRun } from "./spill-run-store.ts";

/**
 * The limits of a run. Runs are short, so that their objects die young and are cheap to
 * garbage-collect.
 */
const RUN_ENTRIES = 4_096;
const RUN_BYTES_MAX = 4 * 1024 * 1024;
/** The memory overhead of an entry, excluding its key and its document. */
const ENTRY_BYTES = 48;
/** The CPU cost, in `cpuWorkMeter` units, of the comparisons for one entry of a run. */
const ENTRY_WORK = 12;

export interface SortEntry<K> {
  readonly key: K;
  readonly document: MqlDocument;
}

interface Head<K> {
  readonly reader: SpillRunReader;
  /** The index of the run. For equal keys, the earlier run comes first. */
  readonly place: number;
  key: K;
}

export class ExternalSort<K> {
  readonly #stage: string;
  readonly #order: KeyOrder<K>;
  readonly #memory: SharedMemoryBudget | undefined;
  /** The memory reservation for the buffered entries, and later for the blocks being merged. */
  readonly #reservation: MemoryReservation;
  readonly #budget: number;
  /**
   * The stores of the runs. During a merge pass, a second store receives the merged runs of the
   * first.
   */
  #stores: SpillRunStore[] = [];
  #runs: SpillRun[] = [];
  #open: SortEntry<K>[] = [];
  #openBytes = 0;
  #count = 0;

  /** The caller must call close() when done. `stage` names the stage in error messages. */
  constructor(stage: string, order: KeyOrder<K>, memory: SharedMemoryBudget | undefined) {
    this.#stage = stage;
    this.#order = order;
    this.#memory = memory;
    this.#reservation = new MemoryReservation(memory);
    this.#budget = (spillSettingsOf(memory)?.afterBytes ?? stageMemoryLimitBytes(memory)) / 2;
  }

  get count(): number {
    return this.#count;
  }

  /** Buffers an entry. Returns true if the caller must run flush() before adding another. */
  add(key: K, document: MqlDocument): boolean {
    this.#count++;
    this.#open.push({ key, document });
    this.#openBytes += ENTRY_BYTES + this.#order.bytesOf(key) + estimateDocumentMemory(document);
    this.#reservation.set(this.#openBytes);
    const bytesMax = Math.min(RUN_BYTES_MAX, this.#budget);
    return this.#open.length === RUN_ENTRIES || this.#openBytes > bytesMax;
  }

  /** Sorts the buffered entries and writes them as a run. */
  *flush(): Pausable<void> {
    const store = (this.#stores[0] ??= new SpillRunStore(this.#stage, this.#memory));
    const writer = new SpillRunWriter(store);
    for (const { key, document } of yield* this.#takeOpen()) {
      if (shouldYieldToEventLoop()) yield undefined;
      const bytes = encodeDocumentIfSmall(document) ?? (yield* encodeDocumentInSteps(document));
      const large = this.#order.encodeLarge?.(key);
      writer.add(large ? yield* large : this.#order.encode(key), bytes);
      countCpuWork(ENTRY_WORK);
    }
    this.#runs.push(writer.finish());
    if (shouldYieldToEventLoop()) yield undefined;
    this.#openBytes = 0;
  }

  #takeOpen(): Pausable<readonly SortEntry<K>[]> {
    const { compare } = this.#order;
    const open = this.#open;
    this.#open = [];
    return mergeSortInSteps(open, (a, b) => compare(a.key, b.key));
  }

  /** Yields all entries in order. Call it after the last add(). */
  *sorted(): PausableIterable<SortEntry<K>> {
    if (this.#runs.length === 0) {
      for (const entry of yield* this.#takeOpen()) {
        yield entry;
        if (shouldYieldAfterDocument(entry.document)) yield undefined;
      }
      return;
    }
    if (this.#open.length > 0) yield* this.flush();
    while (this.#mergeEnd(0) < this.#runs.length) yield* this.#pass();
    yield* this.#merged(this.#runs);
  }

  /**
   * Returns the exclusive end of the range of runs, starting at `from`, that can be merged within
   * the memory budget.
   */
  #mergeEnd(from: number): number {
    const runs = this.#runs;
    // If the sort cannot spill to disk, merge all runs at once, because all blocks are in memory
    // anyway.
    if (spillSettingsOf(this.#memory) === undefined) return runs.length;
    let bytes = 0;
    for (let at = from; at < runs.length; at++) {
      bytes += (runs[at] as SpillRun).readerBytes;
      if (bytes > this.#budget && at - from >= 2) return at;
    }
    return runs.length;
  }

  *#pass(): Pausable<void> {
    const store = new SpillRunStore(this.#stage, this.#memory);
    this.#stores.push(store);
    const longer: SpillRun[] = [];
    for (let from = 0; from < this.#runs.length;) {
      const end = this.#mergeEnd(from);
      const writer = new SpillRunWriter(store);
      for (const entry of this.#merged(this.#runs.slice(from, end))) {
        if (entry === undefined) yield undefined;
        if (entry === undefined) continue;
        const large = this.#order.encodeLarge?.(entry.key);
        writer.add(large ? yield* large : this.#order.encode(entry.key), entry.document as Buffer);
      }
      longer.push(writer.finish());
      from = end;
    }
    this.#stores.shift()?.close();
    this.#runs = longer;
  }

  *#merged(runs: readonly SpillRun[]): PausableIterable<SortEntry<K>> {
    const { compare, decode, decodeLarge } = this.#order;
    const heads = new Heap<Head<K>>((a, b) => (compare(a.key, b.key) || a.place - b.place) < 0);
    let bytes = 0;
    for (const [place, run] of runs.entries()) {
      const reader = new SpillRunReader(this.#stores[0] as SpillRunStore, run);
      if (reader.next()) {
        const large = decodeLarge?.(reader.key);
        heads.push({ reader, place, key: large ? yield* large : decode(reader.key) });
      }
      this.#reservation.set((bytes += run.readerBytes));
      if (shouldYieldToEventLoop()) yield undefined;
    }
    for (let head = heads.peek(); head !== undefined; head = heads.peek()) {
      const { reader, key } = head;
      const document = reader.document();
      yield { key, document };
      if (reader.next()) {
        const large = decodeLarge?.(reader.key);
        head.key = large ? yield* large : decode(reader.key);
        heads.replace(head);
      } else heads.pop();
      if (shouldYieldAfterDocument(document)) yield undefined;
    }
  }

  /** Releases the sort's memory and deletes its files. */
  close(): void {
    this.#reservation.end();
    for (const store of this.#stores.splice(0)) store.close();
  }
}
