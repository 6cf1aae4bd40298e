/**
 * Background maintenance that deletes expired documents of TTL indexes, the excess of capped buckets,
 * old changes and old write receipts. Each of these tasks waits in a queue until it is due, so idle buckets cost nothing. The
 * queue is only in memory: checkAll() rebuilds it from the rows. Due tasks take turns, one batch
 * each, so a large bucket does not delay a small one.
 */
import { DueQueue } from "../../base/due-queue.ts";
import { toCronosError } from "../../base/errors.ts";
import { Fifo } from "../../base/fifo.ts";
import type { Key } from "../../base/key.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import type { ChangeLog } from "../../models/documents/change-log.ts";
import { isBlockedByMove } from "../../models/documents/placement.ts";
import {
  bucketDefinitionKey,
  bucketDefinitionRange,
  parseBucketDefinitionKey,
} from "../../models/documents/rows.ts";
import type { Timer } from "../../ports/clock.ts";
import { UpkeepBacklog } from "../../ports/upkeep-backlog.ts";
import { evictExcess } from "./capped-eviction.ts";
import type { ChangeScanner } from "./change-scanner.ts";
import { DROPPED_HISTORY_MS, eraseDroppedHistory } from "./dropped-history.ts";
import type { DroppedHistoryDependencies } from "./dropped-history.ts";
import { deleteExpiredDocuments, findNextExpiry, isTtlIndex } from "./ttl-expiry.ts";
import type { TtlExpiryDependencies } from "./ttl-expiry.ts";
import type { RetryableWriteStore } from "./write-receipts.ts";
import type { ChangeLogRows } from "../../models/documents/rows.ts";

/** The minimum interval between checks, which determines how late an expired document is deleted. */
const CHECK_MS = 1_000;
/**
 * A bucket with a TTL index is visited at least this often, so that the queue forgets dropped
 * buckets.
 */
const VISIT_MS_MAX = 86_400_000;
/** The minimum interval between two prunings of the change log. */
const PRUNE_MS = 60_000;
/** The interval at which receipts are pruned. Pruning has to read all receipts. */
const RECEIPTS_MS = 300_000;
/** The number of bucket definitions that one step lists. */
const LISTED_BUCKETS = 200;
const AT_ONCE = Number.NEGATIVE_INFINITY;

export interface DocumentMaintenanceDependencies
  extends TtlExpiryDependencies, Pick<DroppedHistoryDependencies, "storageQuotas" | "namespaceId"> {
  readonly changes: ChangeLog;
  readonly scanner: ChangeScanner;
  readonly receipts: RetryableWriteStore;
  readonly isDiskFull: () => boolean;
}

/** The key of the definition of a bucket to visit, or another piece of work. */
type Task = Key | (() => Steps);
/** Yields the number of documents that each step has deleted. */
type Steps = AsyncGenerator<number, void>;

export class DocumentMaintenance {
  readonly #deps: DocumentMaintenanceDependencies;
  readonly #due = new DueQueue<Task>();
  readonly #backlog: UpkeepBacklog;
  /** The tasks that the running check has taken from `#due` and not finished. */
  readonly #taken = new Set<Task>();
  /** The taken tasks that have not begun. */
  readonly #waiting = new Fifo<Task>();
  /**
   * The definition keys from excessLeft(). Other capped buckets shrink only when something is inserted,
   * so that opening data of a version that did not enforce the limits deletes nothing.
   */
  readonly #withExcess = new Set<Key>();
  readonly #tasks = {
    listBuckets: () => this.#listBuckets(),
    freeSpace: () => this.#freeSpace(),
    pruneChanges: () => this.#pruneChanges(),
    eraseHistory: () => this.#eraseHistory(),
    pruneReceipts: () => this.#pruneReceipts(),
  };
  #problem: string | undefined;
  #timer: Timer | undefined;
  /** When the timer fires by the wall clock, or AT_ONCE if it fires within CHECK_MS. */
  #timerAt = Number.POSITIVE_INFINITY;
  #running: Promise<void> | undefined;
  #isStarted = false;
  #isClosed = false;
  #warned: string | undefined;

  constructor(deps: DocumentMaintenanceDependencies) {
    this.#deps = deps;
    this.#backlog = new UpkeepBacklog(deps.clock, "expiry of documents");
    deps.shard.backlogs.push(this.#backlog);
  }

  /**
   * Starts the checks. Must not be called on a follower, which only replicates the leader's
   * deletes.
   */
  start(): void {
    this.#isStarted = true;
    this.checkAll();
  }

  /** Called when any rows may have changed. */
  checkAll(): void {
    const { eraseHistory: _, ...others } = this.#tasks;
    for (const task of Object.values(others)) this.#plan(task, AT_ONCE);
    // This task waits, so that clients can reopen their feeds after a restart.
    this.checkDroppedHistory();
  }

  /** Called when a bucket was dropped or a quota has changed. */
  checkDroppedHistory(): void {
    if (!this.#isStarted || !this.#deps.changes.hasWatchedScopes) return;
    if (this.#deps.storageQuotas?.exist() !== true) return;
    this.#plan(this.#tasks.eraseHistory, this.#deps.clock.now() + DROPPED_HISTORY_MS);
  }

  /** Called when a bucket's definition was created or changed. */
  defined(definitionKey: Key): void {
    this.#plan(definitionKey, AT_ONCE);
  }

  /** Called after a write, because its documents may expire before the bucket's next visit. */
  written({ namespaceId, name, indexes }: Bucket, documents: number): void {
    if (!indexes.some(isTtlIndex)) return;
    this.#backlog.added(documents);
    this.#plan(bucketDefinitionKey(namespaceId, name), AT_ONCE);
  }

  /** Called after an insert that has left documents beyond the limits of a capped bucket. */
  excessLeft({ namespaceId, name }: Bucket): void {
    const key = bucketDefinitionKey(namespaceId, name);
    this.#withExcess.add(key);
    this.#plan(key, AT_ONCE);
  }

  changesStored(): void {
    this.#plan(this.#tasks.pruneChanges, this.#deps.clock.now() + PRUNE_MS);
  }

  receiptStored(): void {
    this.#plan(this.#tasks.pruneReceipts, this.#deps.clock.now() + RECEIPTS_MS);
  }

  becameReadOnly(): void {
    this.#plan(this.#tasks.freeSpace, AT_ONCE);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await this.#running;
  }

  #plan(task: Task, at: number): void {
    if (!this.#isStarted) return;
    this.#due.add(task, at);
    this.#arm();
  }

  #arm(): void {
    const at = this.#due.nextAt;
    if (at >= this.#timerAt || this.#isClosed || this.#running !== undefined) return;
    const { clock } = this.#deps;
    this.#timer?.cancel();
    const isSoon = at <= clock.now() + CHECK_MS;
    this.#timerAt = isSoon ? AT_ONCE : at;
    // Schedule a long wait by the wall clock, because documents expire by that clock and it may
    // jump in the meantime.
    this.#timer = isSoon ? clock.after(CHECK_MS, this.#wake) : clock.at(at, this.#wake);
  }

  readonly #wake = (): void => {
    this.#running = this.#check().finally(() => {
      this.#running = undefined;
      this.#timerAt = Number.POSITIVE_INFINITY;
      this.#arm();
    });
  };

  async #check(): Promise<void> {
    const { clock } = this.#deps;
    let takenAt = Number.NEGATIVE_INFINITY;
    this.#problem = undefined;
    await this.#backlog.drain(() => {
      // A check lasts as long as any bucket has a backlog, so tasks that become due must join it.
      if (clock.monotonic() - takenAt >= CHECK_MS) {
        takenAt = clock.monotonic();
        this.#report(false);
        for (const task of this.#due.takeDue(clock.now())) this.#join(task);
      }
      const task = this.#isClosed ? undefined : this.#waiting.shift();
      return task === undefined ? undefined : this.#run(task);
    });
    this.#report(true);
  }

  /** Adds a task to the running check, or plans it again if it is already part of it. */
  #join(task: Task): void {
    if (this.#taken.has(task)) return this.#due.add(task, AT_ONCE);
    this.#taken.add(task);
    this.#waiting.push(task);
  }

  /** Logs a problem once. It is forgotten after a whole check without problems. */
  #report(isOver: boolean): void {
    const problem = this.#problem;
    const isNew = problem !== undefined && problem !== this.#warned && !this.#isClosed;
    if (isNew) this.#deps.warn(`Expired documents could not be deleted: ${problem}`);
    if (isNew || isOver) this.#warned = problem;
  }

  async *#run(task: Task): Steps {
    try {
      const steps = typeof task === "string" ? this.#visit(task) : task();
      while (!this.#isClosed) {
        const step = await steps.next();
        if (step.done === true) return;
        yield step.value;
      }
    } catch (error) {
      const { code, message } = toCronosError(error);
      if (code !== "CLOSED") this.#problem ??= message;
      this.#due.add(task, AT_ONCE);
    } finally {
      this.#taken.delete(task);
    }
  }

  async *#listBuckets(): Steps {
    const { buckets, shard } = this.#deps;
    const { start, end } = bucketDefinitionRange();
    for (let from = start; ;) {
      const rows = shard.tip.range(from, end, { limit: LISTED_BUCKETS });
      const keys = Array.from(rows, ([key]) => key);
      for (const key of keys) {
        const { namespaceId, name } = parseBucketDefinitionKey(key);
        const bucket = buckets.catalog.find(shard.tip, namespaceId, name);
        if (bucket?.indexes.some(isTtlIndex) === true) this.#join(key);
        yield 0;
      }
      if (keys.length < LISTED_BUCKETS) return;
      from = `${keys.at(-1)}\0`;
    }
  }

  /**
   * Deletes a bucket's expired documents and plans its next visit. The end of a move or an index
   * build changes the definition, so it plans a visit too.
   */
  async *#visit(definitionKey: Key): Steps {
    const { buckets, shard, clock } = this.#deps;
    const { namespaceId, name } = parseBucketDefinitionKey(definitionKey);
    while (this.#withExcess.delete(definitionKey)) {
      let count: number | undefined;
      try {
        count = await evictExcess(this.#deps, { namespaceId, name }, this.#backlog);
      } finally {
        // After an error, the next visit must evict again.
        if (count !== 0) this.#withExcess.add(definitionKey);
      }
      yield count;
    }
    const bucket = this.#isClosed ? undefined : buckets.catalog.find(shard.tip, namespaceId, name);
    if (bucket === undefined || bucket.isRemoved || isBlockedByMove(bucket)) return;
    for (const index of bucket.indexes.filter(isTtlIndex)) {
      if (index.state !== "ready") continue;
      let next = yield* findNextExpiry(shard, index);
      while (next !== undefined && next.at <= clock.now()) {
        const target = { bucket, index, first: next.row };
        const count = yield* deleteExpiredDocuments(this.#deps, target, this.#backlog);
        if (count === undefined) break;
        yield count;
        next = yield* findNextExpiry(shard, index);
      }
      this.#due.add(definitionKey, Math.min(next?.at ?? Infinity, clock.now() + VISIT_MS_MAX));
    }
  }

  /** An outbox is not pruned: its changes are deleted when they have been sent. */
  get #prunedLogs(): ChangeLogRows[] {
    const { changes, shard, buckets } = this.#deps;
    if (!changes.hasWatchedScopes && changes.histories.isEmpty) return [];
    return changes.histories.logsOn(shard.tip, buckets.shard);
  }

  /** While the disk is full, deletes the changes that all open feeds have already read. */
  async *#freeSpace(): Steps {
    const { shard, changes, use, isDiskFull } = this.#deps;
    if (shard.cause === undefined) return;
    this.#due.add(this.#tasks.freeSpace, AT_ONCE);
    for (const log of isDiskFull() ? this.#prunedLogs : []) {
      const feeds = [...use.watches].filter((feed) => feed.log.rows.start === log.start);
      const end = Math.min(...feeds.map(({ nextNumber }) => nextNumber), Infinity);
      await shard.execute((tx) => changes.prune(tx, end, log));
      this.#deps.scanner.pruned(log);
      yield 0;
    }
  }

  async *#pruneChanges(): Steps {
    const { shard, changes, clock } = this.#deps;
    let at = Infinity;
    for (const log of this.#prunedLogs) {
      while (await shard.executeUpkeep(this.#backlog, (tx) => changes.prune(tx, 0, log))) yield 0;
      if (this.#isClosed) return;
      this.#deps.scanner.pruned(log);
      at = Math.min(at, changes.nextPruneAt(shard.tip, log));
    }
    if (at < Infinity)
      this.#due.add(this.#tasks.pruneChanges, Math.max(at, clock.now() + PRUNE_MS));
  }

  async *#eraseHistory(): Steps {
    for (const log of this.#prunedLogs)
      if (yield* eraseDroppedHistory(this.#deps, this.#backlog, log)) this.checkDroppedHistory();
  }

  async *#pruneReceipts(): Steps {
    const { receipts, clock } = this.#deps;
    if (!receipts.isKeeping) return;
    yield* receipts.prune(this.#backlog);
    if (receipts.isKeeping) this.#due.add(this.#tasks.pruneReceipts, clock.now() + RECEIPTS_MS);
  }
}
