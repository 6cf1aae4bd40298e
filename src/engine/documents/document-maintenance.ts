/**
 * Background maintenance that deletes expired documents of TTL indexes, old changes and old write
 * receipts.
 */
import { toCronosError } from "../../base/errors.ts";
import { BsonDate } from "../../bson/types.ts";
import type { Bucket, Index } from "../../models/documents/bucket.ts";
import { readDocumentByIdKey } from "../../models/documents/bucket-writer.ts";
import type { ChangeLog } from "../../models/documents/change-log.ts";
import { isBlockedByMove } from "../../models/documents/placement.ts";
import { invertRangeKeyEncoding, keyRangesOf } from "../../models/documents/plan/key-ranges.ts";
import { indexEntryPrefix, idKeyOffsetInIndexEntry } from "../../models/documents/rows.ts";
import type { Timer } from "../../ports/clock.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { QueryResourceTracker } from "./query-resource-tracker.ts";
import type { IndexBuilderDependencies } from "./index-builder.ts";
import type { RetryableWriteStore } from "./write-receipts.ts";

/** The interval between checks, which determines how late an expired document is deleted. */
const CHECK_MS = 1_000;
/**
 * While nothing expires and nothing is written, checks are skipped for up to this long. Otherwise
 * advancing a simulated clock by two weeks would run a million of them.
 */
const IDLE_MS_MAX = CHECK_MS * 4 ** 8;

/** The limits on the number and size of the documents that one operation deletes. */
const BATCH_DOCUMENTS = 200;
const BATCH_BYTES = 1024 * 1024;
/** The change log is pruned once in this many checks. */
const PRUNE_CHECKS = 60;
/**
 * The receipts of retryable writes are pruned once in this many checks. Pruning has to read all
 * receipts.
 */
const RECEIPT_CHECKS = 300;

export interface DocumentMaintenanceDependencies extends IndexBuilderDependencies {
  readonly changes: ChangeLog;
  readonly receipts: RetryableWriteStore;
  readonly use: QueryResourceTracker;
  readonly isDiskFull: () => boolean;
}

interface Expiring {
  readonly bucket: Bucket;
  readonly index: Index;
}

export class DocumentMaintenance {
  readonly #deps: DocumentMaintenanceDependencies;
  #expiring: readonly Expiring[] | undefined;
  #timer: Timer | undefined;
  #running: Promise<void> = Promise.resolve();
  #checks = 0;
  #isIdle = false;
  #isStarted = false;
  #isClosed = false;
  #warned: string | undefined;

  constructor(deps: DocumentMaintenanceDependencies) {
    this.#deps = deps;
  }

  /**
   * Starts the checks. Must not be called on a follower, which only replicates the leader's
   * deletes.
   */
  start(): void {
    this.#isStarted = true;
    this.changed();
  }

  /** Called when bucket definitions or watched scopes have changed. */
  changed(): void {
    this.#expiring = undefined;
    if (this.#timer === undefined || this.#isIdle) this.#arm();
  }

  /** Called after a document was written, because it may expire before the next scheduled check. */
  written(): void {
    if (this.#isIdle) this.#arm();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await this.#running;
  }

  #arm(delayMs = CHECK_MS): void {
    if (this.#isClosed || !this.#isStarted) return;
    const { clock } = this.#deps;
    const check = (): void => {
      this.#timer = undefined;
      this.#isIdle = false;
      this.#running = this.#check();
    };
    this.#timer?.cancel();
    this.#isIdle = delayMs > CHECK_MS;
    // Schedule a long wait by the wall clock, because documents expire by that clock and it may
    // jump in the meantime.
    if (this.#isIdle) this.#timer = clock.at(clock.now() + delayMs, check);
    else this.#timer = clock.after(delayMs, check);
  }

  /** Returns a duration, at least `CHECK_MS`, within which no stored document expires. */
  #idleMs(): number {
    const now = this.#deps.clock.now();
    const expiresWithin = (ms: number): boolean => {
      return this.#findExpiring().some(({ index }) => {
        return index.state !== "ready" || this.#expiredAt(index, now + ms) !== undefined;
      });
    };
    let ms = CHECK_MS;
    while (ms < IDLE_MS_MAX && !expiresWithin(4 * ms)) ms *= 4;
    return ms;
  }

  async #check(): Promise<void> {
    const { changes, receipts, warn, isDiskFull } = this.#deps;
    let idleMs = CHECK_MS;
    try {
      for (const each of this.#findExpiring()) while (await this.#expire(each));
      const checks = this.#checks++;
      // Prune the change log only on shard 0. The other shards delete their changes once shard 0
      // has collected them.
      const prunes = changes.hasWatchedScopes && this.#deps.buckets.shard === 0;
      if (prunes && isDiskFull()) await this.#pruneRead();
      if (prunes && checks % PRUNE_CHECKS === 0) await this.#prune();
      if (receipts.isKeeping && checks % RECEIPT_CHECKS === 0) {
        await receipts.prune(() => this.#isClosed);
      }
      this.#warned = undefined;
      if (!this.#isClosed) idleMs = this.#idleMs();
    } catch (error) {
      const { code, message } = toCronosError(error);
      if (!this.#isClosed && message !== this.#warned && code !== "CLOSED") {
        this.#warned = message;
        warn(`Expired documents could not be deleted: ${message}`);
      }
    }
    // If nothing can expire, no timer is set until changed() is called.
    const isKeeping = changes.hasWatchedScopes || receipts.isKeeping;
    if (isKeeping) this.#arm();
    else if (this.#findExpiring().length > 0) this.#arm(idleMs);
  }

  #findExpiring(): readonly Expiring[] {
    if (this.#expiring !== undefined) return this.#expiring;
    const { buckets, shard } = this.#deps;
    const found: Expiring[] = [];
    for (const bucket of buckets.catalog.list(shard.tip)) {
      if (bucket.isRemoved || isBlockedByMove(bucket)) continue;
      for (const index of bucket.indexes) {
        if (index.expireAfterSeconds !== undefined && index.fields.length === 1) {
          found.push({ bucket, index });
        }
      }
    }
    this.#expiring = found;
    return found;
  }

  /**
   * Returns the range of index entries that have expired at `time`, or undefined if there are none.
   */
  #expiredAt(index: Index, time: number): { start: string; end: string } | undefined {
    const due = new BsonDate(time - (index.expireAfterSeconds as number) * 1000);
    const node = { kind: "compare", path: "", operator: "lte", value: due } as const;
    const dates = keyRangesOf(node)?.ranges ?? [];
    const [range] = index.fields[0]?.isDescending === true ? invertRangeKeyEncoding(dates) : dates;
    if (range === undefined) return undefined;
    const head = indexEntryPrefix(index.id);
    const start = head + range.start;
    const end = head + range.end;
    const [some] = this.#deps.shard.tip.range(start, end, { limit: 1 });
    return some && { start, end };
  }

  /** Deletes one batch of expired documents. Returns true if there may be more. */
  async #expire({ bucket, index }: Expiring): Promise<boolean> {
    if (this.#isClosed || index.state !== "ready") return false;
    const { shard, clock, buckets, namespaceName, use } = this.#deps;
    const expired = this.#expiredAt(index, clock.now());
    if (expired === undefined) return false;
    const { start, end } = expired;
    let count = 0;
    const expire = (tx: Transaction): boolean => {
      const now = buckets.catalog.find(tx, bucket.namespaceId, bucket.name);
      const name = namespaceName(bucket.namespaceId);
      if (now?.id !== bucket.id || now.isRemoved || name === undefined) return false;
      if (isBlockedByMove(now)) return false;
      const { expireAfterSeconds } = now.indexes.find(({ id }) => id === index.id) ?? {};
      if (expireAfterSeconds !== index.expireAfterSeconds) return false;
      const keys = new Set<string>();
      for (const [row, value] of tx.range(start, end, { limit: BATCH_DOCUMENTS })) {
        keys.add(row.slice(idKeyOffsetInIndexEntry(row, value)));
      }
      const namespace = { id: bucket.namespaceId, name };
      buckets.write(tx, { namespace, bucket: now }, (writer) => {
        let bytes = 0;
        count = 0;
        for (const key of keys) {
          const document = readDocumentByIdKey(tx, bucket.id, key);
          if (document === undefined) continue;
          writer.delete(document);
          count++;
          bytes += document.length;
          if (bytes > BATCH_BYTES) break;
        }
      });
      tx.useReserve();
      tx.onDurable(() => use.metrics.count("documentsExpired", count));
      return keys.size > 0;
    };
    return shard.execute(expire);
  }

  /** Frees space on a full disk by deleting the changes that all open feeds have already read. */
  async #pruneRead(): Promise<void> {
    const { shard, changes, use } = this.#deps;
    const end = Math.min(...Array.from(use.watches, ({ nextNumber }) => nextNumber), Infinity);
    await shard.execute((tx) => changes.prune(tx, end));
  }

  async #prune(): Promise<void> {
    const { shard, changes } = this.#deps;
    while (!this.#isClosed && (await shard.execute((tx) => changes.prune(tx))));
  }
}
