/**
 * Tracks this process's document writes in progress, which moves wait for, and counts the calls per
 * bucket for the load balancer.
 */
import type { MaybePromise } from "../../engine/documents/documents-api.ts";
import type { LoadCollector } from "../placement/load-collector.ts";
import { MoveGate } from "../routing/move-gate.ts";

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
  readonly gate: MoveGate;
  #isOneCommand = false;
  readonly #loads: LoadCollector | undefined;

  /** A replica that serves stale reads has no `loads`, and no move pauses it. */
  constructor(loads?: LoadCollector, gate = new MoveGate()) {
    this.gate = gate;
    this.#loads = loads;
  }

  trackWrite<T>(bucket: string, write: MaybePromise<T>): MaybePromise<T> {
    return write instanceof Promise ? this.gate.track(write, "bucket", bucket) : write;
  }

  announce(durable: Promise<void>): void {
    const end = (): void => void (this.announced === seen && (this.announced = undefined));
    const seen = (this.announced = durable.then(end, end));
  }

  writesDone(bucket: string): Promise<void> {
    return this.gate.drained("bucket", bucket);
  }

  count(bucketId: number): void {
    if (this.#loads !== undefined) this.#loads.of("bucket", bucketId).operations++;
  }

  /** Runs the atomic steps of one command on one bucket, which do not count as a transaction. */
  asOneCommand<T>(steps: () => T): T {
    this.#isOneCommand = true;
    try {
      return steps();
    } finally {
      this.#isOneCommand = false;
    }
  }

  transacted(bucketId: number): void {
    if (this.#isOneCommand) return;
    if (this.#loads !== undefined) this.#loads.of("bucket", bucketId).isTransacted = true;
  }
}
