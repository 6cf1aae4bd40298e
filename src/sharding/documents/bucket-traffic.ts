/**
 * Tracks this process's document writes in progress, which moves wait for, and counts the calls per
 * bucket for the load balancer.
 */
import type { MaybePromise } from "../../engine/documents/documents-api.ts";

/** The maximum number of buckets that are tracked between two polls by the balancer. */
const COUNTED_MAX = 10_000;

export class BucketTrafficTracker {
  /**
   * Resolves when this shard's readers see all writes that change streams may already have
   * reported. It is undefined if they already do.
   */
  announced: Promise<void> | undefined;
  /**
   * The bucket name of each write in progress. Namespaces are ignored, so a move may also wait for
   * a bucket of the same name elsewhere, which is harmless.
   */
  readonly #writes = new Map<Promise<unknown>, string>();
  #counts = new Map<number, number>();
  #transacted = new Set<number>();

  trackWrite<T>(bucket: string, write: MaybePromise<T>): MaybePromise<T> {
    if (write instanceof Promise) {
      const end = (): void => void this.#writes.delete(write);
      this.#writes.set(write, bucket);
      write.then(end, end);
    }
    return write;
  }

  announce(durable: Promise<void>): void {
    const end = (): void => void (this.announced === seen && (this.announced = undefined));
    const seen = (this.announced = durable.then(end, end));
  }

  async writesDone(bucket?: string): Promise<void> {
    const writes = [...this.#writes].filter(([, name]) => name === (bucket ?? name));
    await Promise.allSettled(writes.map(([write]) => write));
  }

  count(bucketId: number): void {
    if (this.#counts.size >= COUNTED_MAX) this.#counts.clear();
    this.#counts.set(bucketId, (this.#counts.get(bucketId) ?? 0) + 1);
  }

  transacted(bucketId: number): void {
    if (this.#transacted.size < COUNTED_MAX) this.#transacted.add(bucketId);
  }

  /** Returns and resets the ids of the buckets that transactions have used. */
  takeTransacted(): Set<number> {
    const ids = this.#transacted;
    this.#transacted = new Set();
    return ids;
  }

  /** Returns and resets the call counts, by bucket id. */
  takeCounts(): Map<number, number> {
    const counts = this.#counts;
    this.#counts = new Map();
    return counts;
  }
}
