/**
 * Makes writers wait while the eviction of a cache is behind.
 *
 *   admit() ──▶ queue ──(its cache is behind)──▶ parked ──(caught up)──▶ writes
 *                 └────────────────────────────────────────────────────▶ writes
 *
 * Writers continue one at a time, and each has written before the next is checked. If they
 * continued together, the cache would grow by one write for each of them. For the same reason,
 * writers that wait for the disk also pass this queue while a cache exists.
 *
 * Some writers cannot name their namespace beforehand, such as a transaction. If one enlarges a cache
 * that is already behind, the cache is *overrun*, and all writers wait until it has caught up.
 */
import { Fifo } from "../../base/fifo.ts";
import type { Clock } from "../../ports/clock.ts";
import type { CacheWriters, Shard } from "../../shard/shard.ts";
import type { KeyCache } from "./key-cache.ts";

export interface CacheWriterQueueDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly hasCaches: () => boolean;
  readonly cacheOf: (namespace: string) => KeyCache | undefined;
  /** The caches whose eviction is running. Nobody waits for any other, which rules out deadlocks. */
  readonly evicting: ReadonlySet<KeyCache>;
}

interface Writer {
  readonly namespace: string | undefined;
  readonly resume: () => void;
}

export class CacheWriterQueue implements CacheWriters {
  readonly #deps: CacheWriterQueueDependencies;
  readonly #queue = new Fifo<Writer>();
  readonly #parked = new Map<KeyCache, Fifo<Writer>>();
  readonly #overrun = new Set<KeyCache>();
  /** The number of writers that are queued or parked. */
  #count = 0;
  #isServing = false;

  constructor(deps: CacheWriterQueueDependencies) {
    this.#deps = deps;
  }

  isCache(namespace: string): boolean {
    return this.#deps.cacheOf(namespace) !== undefined;
  }

  get delaysWriters(): boolean {
    return this.#count > 0 || this.#isServing || this.#isOverrun();
  }

  admit(namespace: string | undefined): Promise<void> | undefined {
    const { shard, hasCaches } = this.#deps;
    let room: Promise<void> | undefined;
    const isOpen = !this.#isServing && this.#queue.size === 0 && !this.#isOverrun();
    if (isOpen && this.#cacheToWaitFor(namespace) === undefined) {
      room = shard.roomWithoutCaches();
      if (room === undefined || !hasCaches()) return room;
    }
    return new Promise((resume) => {
      this.#queue.push({ namespace, resume });
      this.#count++;
      if (!this.#isServing) void this.#serve(room);
    });
  }

  /** Must be called before a write that enlarges the cache is counted. */
  noteWrite(cache: KeyCache): void {
    if (this.#isBehind(cache)) this.#overrun.add(cache);
  }

  /** Must be called whenever an eviction has made progress or has ended. */
  resume(): void {
    if (!this.#isServing && this.#canServe) void this.#serve(undefined);
  }

  async #serve(firstRoom: Promise<void> | undefined): Promise<void> {
    const { shard, clock } = this.#deps;
    const afterPromises = () => new Promise<void>((resolve) => clock.afterPromises(resolve));
    this.#isServing = true;
    await afterPromises();
    for (let room = firstRoom; this.#canServe; room = undefined) {
      // One wait serves all present writers, because it never ends for good while flushes fail.
      // If the wait fails, the writes report the cause.
      await (room ?? shard.roomWithoutCaches())?.catch(() => {});
      for (let left = this.#count; left > 0; left--) {
        const writer = shard.retryPriorities.exclusive === undefined ? this.#take() : undefined;
        if (writer === undefined) break;
        this.#count--;
        writer.resume();
        await afterPromises();
      }
    }
    this.#isServing = false;
  }

  get #canServe(): boolean {
    if (this.#isOverrun()) return false;
    return this.#queue.size > 0 || [...this.#parked.keys()].some((it) => !this.#isBehind(it));
  }

  /** Returns the oldest writer that may write now. */
  #take(): Writer | undefined {
    if (this.#isOverrun()) return undefined;
    for (const [cache, writers] of this.#parked) {
      if (this.#isBehind(cache)) continue;
      if (writers.size === 1) this.#parked.delete(cache);
      return writers.shift();
    }
    for (let writer; (writer = this.#queue.shift()) !== undefined;) {
      const cache = this.#cacheToWaitFor(writer.namespace);
      if (cache === undefined) return writer;
      const writers = this.#parked.get(cache) ?? new Fifo<Writer>();
      writers.push(writer);
      this.#parked.set(cache, writers);
    }
    return undefined;
  }

  #cacheToWaitFor(namespace: string | undefined): KeyCache | undefined {
    if (namespace === undefined || this.#deps.evicting.size + this.#parked.size === 0)
      return undefined;
    const cache = this.#deps.cacheOf(namespace);
    return cache && (this.#isBehind(cache) || this.#parked.has(cache)) ? cache : undefined;
  }

  #isOverrun(): boolean {
    if (this.#overrun.size === 0) return false;
    for (const cache of this.#overrun) if (!this.#isBehind(cache)) this.#overrun.delete(cache);
    return this.#overrun.size > 0;
  }

  #isBehind(cache: KeyCache): boolean {
    return this.#deps.evicting.has(cache) && cache.isBehind;
  }
}
