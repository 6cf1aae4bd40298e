/** The writes in progress in this process, for moves, and the load of its buckets. */
import type { MaybePromise } from "../../engine/documents/documents-api.ts";

/** Buckets whose calls are counted until the balancer asks. */
const COUNTED_MAX = 10_000;

export class BucketTraffic {
  /** Set while change streams may have shown writes that this shard's readers do not see yet. */
  announced: Promise<void> | undefined;
  /** By the name alone: a move may wait for a bucket of another namespace, which is harmless. */
  readonly #writes = new Map<Promise<unknown>, string>();
  #counts = new Map<number, number>();
  #transacted = new Set<number>();

  writing<T>(bucket: string, write: MaybePromise<T>): MaybePromise<T> {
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

  /** The buckets that transactions have used since the last time. */
  takeTransacted(): Set<number> {
    const ids = this.#transacted;
    this.#transacted = new Set();
    return ids;
  }

  /** Calls by bucket id since the last time. */
  takeCounts(): Map<number, number> {
    const counts = this.#counts;
    this.#counts = new Map();
    return counts;
  }
}
