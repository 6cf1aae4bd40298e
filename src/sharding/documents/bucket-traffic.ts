/**
 * Tracks this process's document writes in progress, which moves wait for, and counts the calls per
 * bucket for the load balancer.
 */
import type { MaybePromise } from "../../engine/documents/documents-api.ts";
import { MoveGate } from "../placement/move-gate.ts";

/** The maximum number of buckets that are tracked between two polls by the balancer. */
const COUNTED_MAX = 10_000;

export class BucketTrafficTracker {
  /**
   * Resolves when this shard's readers see all writes that change streams may already have
   * reported. It is undefined if they already do.
   */
  announced: Promise<void> | undefined;
  /**
   * Holds are keyed by definition key. Writes are tracked by bucket name alone, so a move may also
   * wait for a bucket of the same name in another namespace, which is harmless.
   */
  readonly gate = new MoveGate<string>();
  #counts = new Map<number, number>();
  #transacted = new Set<number>();

  trackWrite<T>(bucket: string, write: MaybePromise<T>): MaybePromise<T> {
    return write instanceof Promise ? this.gate.track(write, bucket) : write;
  }

  announce(durable: Promise<void>): void {
    const end = (): void => void (this.announced === seen && (this.announced = undefined));
    const seen = (this.announced = durable.then(end, end));
  }

  writesDone(bucket?: string): Promise<void> {
    return this.gate.drained(bucket);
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
