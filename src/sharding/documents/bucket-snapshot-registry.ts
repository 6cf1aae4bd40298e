/**
 * Keeps this shard's snapshots for reads of a bucket whose documents can change shards. Together,
 * the snapshots of one read show each document exactly once (snapshot-reads.ts).
 *
 * A transaction that brings an _id to a shard has a branch on every shard of the bucket, and holds
 * a lock named by idInsertLockName() on each. A read first *pins* its highest shard, by claiming
 * the whole range of these locks there:
 *
 *   - The highest shard is never the commit-point shard, and must prepare first. So no such
 *     transaction can commit while the pin exists.
 *   - Transactions that committed earlier are finished or prepared on the other shards, and a
 *     snapshot waits for prepared transactions.
 *
 * The pin is released as soon as the read itself arrives, so a long query delays no writer.
 */
import { assert, must } from "../../base/assert.ts";
import { isCronosError } from "../../base/errors.ts";
import { encodeKeyU32 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { notRunError } from "../../base/outcome.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { DurableSnapshot } from "../../engine/sessions/call-context.ts";
import { documentModelKeyPrefix, rowRangeOfPrefix } from "../../models/documents/rows.ts";
import type { Timer } from "../../ports/clock.ts";
import type { Snapshot } from "../../store/base-tree.ts";
import type { QueuedRowLock } from "../locks/row-locks.ts";
import { DocumentReadWriteSet } from "../locks/document-read-write-set.ts";
import type { DocumentShardDependencies } from "./document-shard-dependencies.ts";

const SERVICE = "part snapshots";
/**
 * The lifetime of an unused snapshot. It limits how long a reader that hangs or has failed can
 * delay shard key changes.
 */
const UNUSED_MS_MAX = 2_000;

export interface BucketSnapshotRequest {
  readonly id: string;
  readonly pins?: boolean;
}

export interface BucketShardSnapshot extends DurableSnapshot {
  readonly view: Snapshot;
  /** The time of the oldest change that the snapshot may lack. See missed-remote-changes.ts. */
  readonly unseenSince: number | undefined;
}

interface UnusedSnapshot extends BucketShardSnapshot {
  readonly reader: number;
  readonly takenAt: number;
  readonly pin: QueuedRowLock | undefined;
  readonly timer: Timer;
  readonly waiters: (() => void)[];
}

interface Calls {
  drop(id: string): void;
}

export class BucketSnapshotRegistry {
  readonly #host: DocumentShardDependencies;
  readonly #service: ShardRpcClient<Calls>;
  readonly #unused = new Map<string, UnusedSnapshot>();

  constructor(host: DocumentShardDependencies) {
    this.#host = host;
    this.#service = host.links.offer<Calls>(SERVICE, { drop: (_from, id) => this.#drop(id) });
    host.links.onDown((other) => {
      for (const [id, { reader }] of this.#unused) if (reader === other) this.#drop(id);
    });
  }

  /**
   * Takes this shard's snapshot for a read. The caller must have waited for the prepared
   * transactions that write to the bucket.
   */
  async take(reader: number, bucketId: number, { id, pins }: BucketSnapshotRequest): Promise<void> {
    const { shard, clock, parts, links } = this.#host;
    const link = links.linkToken(reader);
    const pin = pins === true ? this.#pin(bucketId) : undefined;
    try {
      await pin?.granted;
      if (link === undefined || links.linkToken(reader) !== link) throw snapshotLost();
      assert(!this.#unused.has(id), "A read must take one snapshot on a shard");
      this.#unused.set(id, {
        view: shard.snapshot(),
        unseenSince: parts.changes.pendingSince,
        takenAt: shard.now,
        index: shard.durableIndex,
        timer: clock.after(UNUSED_MS_MAX, () => this.#drop(id)),
        waiters: [],
        reader,
        pin,
      });
    } catch (error) {
      pin?.release();
      throw error;
    }
  }

  /**
   * Hands the snapshot to its read, and unblocks the shard key changes that were waiting for that.
   * The caller must release the returned `view`. Throws if the snapshot was dropped.
   */
  use(id: string): BucketShardSnapshot {
    if (!this.#unused.has(id)) throw snapshotLost();
    const { view, unseenSince, takenAt, index } = this.#remove(id);
    const isOutdated = this.#host.shard.durableIndex > index;
    return { view, index, unseenSince: unseenSince ?? (isOutdated ? takenAt : undefined) };
  }

  /** Asks the shards to drop the snapshots of a failed read. Runs in the reader's process. */
  dropOn(shards: readonly number[], id: string): void {
    for (const shard of shards) {
      if (this.#host.links.shardSupports(shard, "snapshotRelease"))
        this.#service.notify(shard, "drop", id);
    }
  }

  /**
   * Resolves when every read that now has a snapshot here has also taken its snapshots on the other
   * shards.
   */
  whenComplete(): Promise<unknown> {
    const ends = Array.from(this.#unused.values(), ({ waiters }) => {
      return new Promise<void>((resolve) => waiters.push(resolve));
    });
    return Promise.all(ends);
  }

  #pin(bucketId: number): QueuedRowLock {
    const { held, links } = this.#host;
    assert(links.own !== META_SHARD, "A pin must be on a shard that prepares");
    const ranges = [rowRangeOfPrefix(idInsertLockName(bucketId, ""))];
    return held.claim(new DocumentReadWriteSet({ reads: { keys: [], ranges } }));
  }

  #drop(id: string): void {
    if (this.#unused.has(id)) this.#remove(id).view.release();
  }

  #remove(id: string): UnusedSnapshot {
    const unused = must(this.#unused.get(id));
    this.#unused.delete(id);
    unused.timer.cancel();
    unused.pin?.release();
    for (const wake of unused.waiters) wake();
    return unused;
  }
}

/**
 * Returns the name of the lock that a transaction holds while it adds an _id to a bucket. It is not
 * the key of any row, and includes the transaction id so that transactions do not block each other.
 */
export function idInsertLockName(bucketId: number, transactionId: string): Key {
  return `${documentModelKeyPrefix}\xff${encodeKeyU32(bucketId)}${transactionId}`;
}

function snapshotLost(): Error {
  const text = "A shard was too slow or has restarted during the read: send the request again";
  return notRunError(text, { isSnapshotLost: true });
}

export function isSnapshotLostError(error: unknown): boolean {
  return isCronosError(error) && error.details["isSnapshotLost"] === true;
}
