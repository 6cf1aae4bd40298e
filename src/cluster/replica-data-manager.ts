/**
 * Owns the rows of a cluster node, and tracks whether they may be served.
 *
 *   unchecked ── the stream has the same history ──> checked
 *       │  ^                                            │
 *       │  └── copied <── to be copied <── trimmed ─────┤
 *       v                      ^                        │
 *   diverged ── set aside ─────┘ <──────────────────────┘ the stream has lost records
 */
import { assert } from "../base/assert.ts";
import { FollowerLogApplier } from "../shard/follower.ts";
import { openReplica } from "../shard/replica.ts";
import type { Replica } from "../shard/replica.ts";
import { copyVerifiedRows, flushWholeFrom } from "./checked-copy.ts";
import type { RowCopyPeerSelector } from "./checked-copy.ts";
import { NewestRecordTracker } from "./newest-record-tracker.ts";
import type { ClusterNodeOptions } from "./node-options.ts";

/**
 * The interval between flushes to disk. It is short, so that if the cluster's log is lost, a node's
 * disk lacks only the newest writes.
 */
const PERSIST_MS = 3_000;

export class ReplicaDataManager {
  readonly history: NewestRecordTracker;
  readonly #options: ClusterNodeOptions;
  replica: Replica;
  /** Whether the last check found that the local data matches the records in the log stream. */
  isChecked = false;
  #mustCopy: boolean;
  /** The record that completes the rows copied from another node, or 0. */
  #copyWholeFrom = 0;
  /** The record that completes a flush which a crash has interrupted. */
  #flushWholeFrom: number;
  #persisted = { index: 0, at: 0 };
  #isPersisting = false;

  private constructor(
    options: ClusterNodeOptions,
    history: NewestRecordTracker,
    mustCopy: boolean,
  ) {
    this.#options = options;
    this.history = history;
    this.#mustCopy = mustCopy;
    this.replica = openReplica(options.base, options.memtableBytesMax);
    this.#flushWholeFrom = flushWholeFrom(options.base, history);
    this.#persisted = { index: this.replica.index, at: options.clock.monotonic() };
  }

  static async open(options: ClusterNodeOptions): Promise<ReplicaDataManager> {
    const history = await NewestRecordTracker.open(options.historyFile, options.log.name);
    return new ReplicaDataManager(options, history, (await options.copyPlace.read()) !== undefined);
  }

  get mustCopy(): boolean {
    return this.#mustCopy;
  }

  /** The index up to which the log must be applied before all transactions in the rows are whole. */
  get wholeFrom(): number {
    return Math.max(this.#copyWholeFrom, this.#flushWholeFrom);
  }

  get isWhole(): boolean {
    return !this.#mustCopy && this.replica.index >= this.wholeFrom;
  }

  /** Whether other nodes and backups may copy this node's on-disk data. */
  get mayBeCopied(): boolean {
    return this.isChecked && !this.#mustCopy;
  }

  /** Marks the local data as unusable, so that all of it is copied again from another node. */
  async discard(): Promise<void> {
    await this.#options.copyPlace.remove();
    this.#mustCopy = true;
    this.isChecked = false;
  }

  /** Copies the rows from other nodes, resuming an interrupted copy. */
  async copy(sources: RowCopyPeerSelector): Promise<void> {
    assert(this.#mustCopy, "Only discarded rows may be overwritten by a copy");
    assert(!this.isChecked, "Rows must not be served while they are copied");
    const { base, memtableBytesMax } = this.#options;
    const copied = await copyVerifiedRows(this.#options, this.history, sources);
    this.replica = openReplica(base, memtableBytesMax);
    this.#copyWholeFrom = copied.wholeFrom;
    this.#flushWholeFrom = 0;
    this.#mustCopy = false;
  }

  /**
   * Completes a copy from another node by removing its progress file, once the data on disk is
   * consistent, which it is from record `wholeFrom` on.
   */
  async finishCopy(): Promise<void> {
    const { base, copyPlace } = this.#options;
    if (this.#mustCopy || this.#copyWholeFrom === 0 || base.appliedIndex < this.#copyWholeFrom)
      return;
    await copyPlace.remove();
    this.#copyWholeFrom = 0;
  }

  /** Writes all rows to disk. No follower or leader may be using them. */
  async flush(): Promise<void> {
    const { replica, history } = this;
    const follower = new FollowerLogApplier({ replica, history, clock: this.#options.clock });
    await follower.flush().finally(() => follower.close());
  }

  /**
   * Asks the current leader or follower to flush if there are new records and PERSIST_MS has
   * passed.
   */
  flushIfDue(index: number, owner: { flush?(): Promise<void> } | undefined): void {
    const now = this.#options.clock.monotonic();
    const last = this.#persisted;
    if (index === last.index || now < last.at + PERSIST_MS || this.#isPersisting) return;
    // Skip the flush while earlier in-memory write buffers (frozen memtables) are still queued for
    // the disk. Queuing one more small buffer would only make writers wait.
    if (owner?.flush === undefined || this.replica.store.frozenCount > 0) return;
    this.#isPersisting = true;
    this.#persisted = { index, at: now };
    // Ignore a failed flush here, because the leader or follower reports it and tries again.
    const ended = (): void => void (this.#isPersisting = false);
    owner.flush().then(ended, ended);
  }
}
