/**
 * Builds indexes in the background. Once an index is defined, writers maintain its entries. The
 * builder adds the entries of existing documents in sorted batches (index-backfill.ts), and finally
 * scans a unique index for duplicates; writers cannot add new duplicates meanwhile. Progress is
 * stored, so a build resumes after a restart or a failover.
 *
 *   building ──┬── ready
 *              ├── failed      beginIndexes(): the index stays, with its error
 *              └── (dropped)   createIndexes(), which throws the error
 *
 * A rebuild (index-rebuild-scheduler.ts) works the same way. But because its index was already in
 * use, the index is never dropped, duplicates do not fail the build, and change feeds do not report
 * it.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import type { ClusterCapabilities } from "../../base/capabilities.ts";
import { CronosError, isCronosError } from "../../base/errors.ts";
import { isOnlyOnShard } from "../../models/documents/placement.ts";
import { mongoCodeOf, mongoErrorCodes, mqlError } from "../../mql/mql-error.ts";
import {
  withIndexBuildOutcome,
  indexStoresEntryRows,
  withIndex,
} from "../../models/documents/bucket.ts";
import type { Bucket, Index } from "../../models/documents/bucket.ts";
import { dropIndexBuildRows, dropIndexEntries } from "../../models/documents/catalog.ts";
import type { BucketFinder } from "../../models/documents/catalog.ts";
import { IndexBackfillBatch } from "../../models/documents/index-backfill.ts";
import type { IndexBackfillTimeSlice } from "../../models/documents/index-backfill.ts";
import {
  dropStaleIndexEntries,
  rebuildFoundDuplicateKeys,
  isIncompleteUniqueIndex,
  readIndexBuildPosition,
} from "../../models/documents/rebuilt-index.ts";
import {
  indexBuildPositionKey,
  UNIQUE_CHECK_POSITION_PREFIX,
  documentRowPrefix,
  ROW_PREFIX_BYTES,
  rowRangeOfPrefix,
} from "../../models/documents/rows.ts";
import { searchIndexNameOf } from "../../models/documents/vector/vector-index.ts";
import { RowsLockedError } from "../../shard/cross-shard-hooks.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { TombstoneLimitedScan } from "../../store/tombstone-limited-scan.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { SessionNamespace } from "../common/session-namespace.ts";
import type { CollationPreparer } from "./collation-preparer.ts";
import { isPerDocumentError } from "./insert-documents.ts";
import type { DocumentWriteDependencies } from "./insert-documents.ts";
import { WriteThrottle } from "./write-throttle.ts";
import { TIME_SLICE_MS } from "../../ports/scheduler.ts";
import { sizeInBudget } from "../common/memory-budget.ts";
import type { MemoryBudgetSetting } from "../common/memory-budget.ts";

/** The retry delay after a transient failure, such as a full disk. */
const RETRY_MS = 1_000;
/** The memory for the entries of all builds together, enough for about 1.5 million entries. */
const BATCH_BYTES = 64 * 1024 * 1024;
/** The maximum length of a stored duplicate-key error, which quotes the key. */
const ERROR_LENGTH_MAX = 1_000;
const HAS_DUPLICATES =
  "has documents whose keys are equal under its collation. All of them are kept, and new " +
  "duplicates are refused. Change or delete the extra ones " +
  "(see docs/operations/upgrading.md). The first is";

export interface IndexBuilderDependencies extends DocumentWriteDependencies {
  readonly settings?: MemoryBudgetSetting | undefined;
  readonly namespaceName: (id: number) => string | undefined;
  readonly capabilities?: ClusterCapabilities | undefined;
  readonly warn: (message: string) => void;
  readonly collations: Pick<CollationPreparer, "finished">;
}

interface Build {
  readonly indexId: number;
  readonly done: Promise<void>;
  /** The reject functions of the requests that wait for the build. */
  readonly waiters: ((error: CronosError) => void)[];
  /** Callbacks to run when the index has all its entries, or when the build ends or stalls. */
  readonly onFilled: (() => void)[];
}

interface BucketName {
  readonly namespaceId: number;
  readonly name: string;
}

/** An index that is being built, with the current definition of its bucket. */
interface BuildTarget {
  readonly bucket: Bucket;
  readonly index: Index;
}

export class IndexBuilder {
  readonly #deps: IndexBuilderDependencies;
  readonly #builds = new Map<number, Build>();
  /** The batches in progress, by index id. */
  readonly #fills = new Map<number, IndexBackfillBatch>();
  /** Functions that end the pending retry delays early. */
  readonly #pauses = new Set<() => void>();
  #warned: string | undefined;
  #isClosed = false;

  constructor(deps: IndexBuilderDependencies) {
    this.#deps = deps;
  }

  /** The number of indexes that are being built. */
  get count(): number {
    return this.#builds.size;
  }

  /** Resumes the unfinished builds of new indexes. */
  resume(find: BucketFinder): void {
    const isNew = ({ state, isRebuilding }: Index): boolean =>
      state === "building" && isRebuilding !== true;
    for (const bucket of find(({ indexes }) => indexes.some(isNew))) {
      for (const { id } of bucket.indexes.filter(isNew)) this.build(id, bucket);
    }
  }

  /**
   * Builds a defined index, and resolves when it is ready. Passing the bucket's `name` avoids a
   * scan of the catalog.
   */
  build(indexId: number, name?: BucketName): Promise<void> {
    const running = this.#builds.get(indexId);
    if (running !== undefined) return running.done;
    const done = this.#build(indexId, name).finally(() => {
      this.#notifyFilled(indexId);
      this.#builds.delete(indexId);
      this.#fills.delete(indexId);
    });
    this.#builds.set(indexId, { indexId, done, waiters: [], onFilled: [] });
    done.catch(() => {});
    return done;
  }

  /** Like build(), but rejects when the disk is full, which can last until an operator acts. */
  buildForRequest(indexId: number): Promise<void> {
    return new Promise((resolve, reject) => {
      this.build(indexId).then(resolve, reject);
      this.#builds.get(indexId)?.waiters.push(reject);
    });
  }

  /**
   * Builds a unique index now; resolves when it has all entries, or its build ends or stalls on a
   * transient error.
   */
  whenFilled(indexId: number, name: BucketName): Promise<void> {
    void this.build(indexId, name);
    return new Promise((resolve) => this.#builds.get(indexId)?.onFilled.push(resolve));
  }

  #notifyFilled(indexId: number): void {
    for (const notify of this.#builds.get(indexId)?.onFilled.splice(0) ?? []) notify();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const end of this.#pauses) end();
    await Promise.allSettled([...this.#builds.values()].map(({ done }) => done));
  }

  async #build(indexId: number, known: BucketName | undefined): Promise<void> {
    const { shard } = this.#deps;
    const pace = new WriteThrottle(this.#deps, "building an index");
    let name = known;
    let isBuiltElsewhere = this.#deps.buckets.shard !== 0;
    const locked: RowsLockedError[] = [];
    for (;;) {
      try {
        const isReading = this.#fills.get(indexId)?.isWriting === false;
        await (locked.pop()?.rerun(async () => {}) ?? (isReading ? pace.nextTick() : pace.next()));
        const { finished } = this.#deps.collations;
        if (finished !== undefined) await finished;
        if (this.#isClosed) throw new CronosError("CLOSED", "Database is closed");
        if (!isBuiltElsewhere) await this.#buildOnOtherShards(indexId, name);
        isBuiltElsewhere = true;
        shard.crossShard?.requireDocuments?.();
        const buildTarget = shard.run((tx) => {
          const found = this.#find(tx, indexId, name);
          return found && { ...found, isDone: this.#slice(tx, found) };
        });
        if (buildTarget === undefined) throw dropped();
        const { state, error = "" } = buildTarget.index;
        if (state === "failed") throw mqlError("CannotCreateIndex", error);
        name = buildTarget.bucket;
        if (buildTarget.isDone) return await shard.tipDurable();
        if (!isIncompleteUniqueIndex(shard.tip, buildTarget.index)) this.#notifyFilled(indexId);
      } catch (error) {
        if (error instanceof RowsLockedError) {
          locked.push(error);
          continue;
        }
        if (isPerDocumentError(error)) await this.#fail(indexId, error.message);
        if (!isTransient(error)) throw error;
        this.#notifyFilled(indexId);
        await this.#pause(error);
        // On a full disk, fail the waiting requests only after the retry delay. They then drop
        // their new indexes, which requires the log to have recovered.
        if (error.code === "DISK_FULL" && !this.#isClosed) {
          for (const reject of this.#builds.get(indexId)?.waiters.splice(0) ?? []) reject(error);
        }
      }
    }
  }

  /**
   * Builds the index on the bucket's other shards. They go first, because the index's state on
   * shard 0 represents the whole bucket.
   */
  #buildOnOtherShards(indexId: number, name: BucketName | undefined): Promise<void> | undefined {
    const { shard, buckets } = this.#deps;
    const bucket = this.#find(shard.tip, indexId, name)?.bucket;
    if (bucket === undefined || isOnlyOnShard(bucket, 0)) return undefined;
    if (buckets.router !== undefined) return buckets.router.build(bucket, indexId);
    throw new CronosError("UNAVAILABLE", "The other shards are not connected yet");
  }

  /** Logs why the build cannot write, and waits before the next attempt. */
  async #pause({ message }: CronosError): Promise<void> {
    const { clock, warn } = this.#deps;
    if (message !== this.#warned) warn(`Index cannot be built now: ${message}`);
    this.#warned = message;
    if (this.#isClosed) return;
    await new Promise<void>((resolve) => {
      const end = (): void => {
        timer.cancel();
        this.#pauses.delete(end);
        resolve();
      };
      const timer = clock.after(RETRY_MS, end);
      this.#pauses.add(end);
    });
  }

  /** Finds an index by id. `known` is only a hint, because the bucket may have been renamed. */
  #find(view: ReadView, indexId: number, known: BucketName | undefined): BuildTarget | undefined {
    const { catalog } = this.#deps.buckets;
    const bucket = known && catalog.find(view, known.namespaceId, known.name);
    for (const each of bucket === undefined ? catalog.list(view) : [bucket]) {
      const index = each.indexes.find(({ id }) => id === indexId);
      if (index !== undefined) return { bucket: each, index };
    }
    return known === undefined ? undefined : this.#find(view, indexId, undefined);
  }

  /** Runs the build for one time slice. Returns true when the build is finished. */
  #slice(tx: Transaction, buildTarget: BuildTarget): boolean {
    const { bucket, index } = buildTarget;
    if (index.state !== "building" && !rebuildFoundDuplicateKeys(index)) return true;
    if (index.hasStaleEntries === true) {
      dropStaleIndexEntries(tx, this.#deps.buckets.catalog, bucket);
      return false;
    }
    const namespace = this.#namespaceOf(bucket);
    let duplicate: string | undefined;
    try {
      const last = this.#advance(tx, buildTarget);
      if (last !== undefined) {
        if (last !== "") tx.put(indexBuildPositionKey(index.id), Buffer.from(last, "latin1"));
        return false;
      }
    } catch (error) {
      const isDuplicate =
        isCronosError(error) && mongoCodeOf(error) === mongoErrorCodes.DuplicateKey;
      if (!isDuplicate || !wasInUse(index)) throw error;
      duplicate = error.message.slice(0, ERROR_LENGTH_MAX);
      const warning = `Unique index ${this.#nameOf(buildTarget)} ${HAS_DUPLICATES}: ${duplicate}`;
      tx.onDurable(() => this.#deps.warn(warning));
    }
    finishIndexBuild(this.#deps, tx, { namespace, bucket, index, duplicate });
    return true;
  }

  /**
   * Adds or checks entries. Returns the new checkpoint, "" if the checkpoint is unchanged, or
   * undefined if the build is finished.
   */
  #advance(tx: Transaction, buildTarget: BuildTarget): string | undefined {
    const { bucket, index } = buildTarget;
    const { clock, buckets } = this.#deps;
    const deadline = clock.monotonic() + TIME_SLICE_MS;
    const isOver = (): boolean => clock.monotonic() > deadline;
    const head = documentRowPrefix(bucket.id);
    const reached =
      readIndexBuildPosition(tx, index) ??
      (rebuildFoundDuplicateKeys(index) ? UNIQUE_CHECK_POSITION_PREFIX : undefined);
    return buckets.write(tx, { namespace: this.#namespaceOf(bucket), bucket }, (writer) => {
      if (reached?.startsWith(UNIQUE_CHECK_POSITION_PREFIX) === true) {
        const key = writer.checkEntries(
          index.id,
          reached.slice(UNIQUE_CHECK_POSITION_PREFIX.length),
          isOver,
        );
        return key === undefined ? undefined : UNIQUE_CHECK_POSITION_PREFIX + key;
      }
      if (indexStoresEntryRows(index))
        return this.#fill(tx, { ...buildTarget, reached }, { writer, isOver });
      // Fill a vector index directly, without sorted batches, because its rows are in the same
      // order as the documents.
      const start = reached === undefined ? head : `${head}${reached}\0`;
      const scan = new TombstoneLimitedScan(start, rowRangeOfPrefix(head).end);
      for (const [row, value] of scan.rows(tx)) {
        writer.addEntries(asBuffer(value), index.id);
        if (isOver()) return row.slice(ROW_PREFIX_BYTES);
      }
      return scan.next?.slice(ROW_PREFIX_BYTES);
    });
  }

  #fill(
    tx: Transaction,
    { bucket, index, reached }: BuildTarget & { readonly reached: string | undefined },
    slice: Omit<IndexBackfillTimeSlice, "bytesMax">,
  ): string | undefined {
    let fill = this.#fills.get(index.id);
    if (fill === undefined || fill.isDone || !fill.isCurrent(tx, reached)) {
      const before = fill?.isDone === true ? fill : undefined;
      fill = new IndexBackfillBatch({ bucketId: bucket.id, indexId: index.id, reached }, before);
      this.#fills.set(index.id, fill);
    }
    const bytesMax = sizeInBudget(BATCH_BYTES, this.#deps.settings) / this.#builds.size;
    fill.advance(tx, { ...slice, bytesMax });
    if (!fill.isDone) return "";
    return fill.end ?? (index.isUnique ? UNIQUE_CHECK_POSITION_PREFIX : undefined);
  }

  #namespaceOf({ namespaceId: id }: Bucket): SessionNamespace {
    return { id, name: this.#deps.namespaceName(id) ?? "" };
  }

  #nameOf({ bucket, index }: BuildTarget): string {
    return `'${index.name}' of ${this.#namespaceOf(bucket).name}.${bucket.name}`;
  }

  async #fail(indexId: number, error: string): Promise<void> {
    const isAwaited = (this.#builds.get(indexId)?.waiters.length ?? 0) > 0;
    const kept = await this.#deps.shard.execute((tx) => {
      const buildTarget = this.#find(tx, indexId, undefined);
      if (buildTarget === undefined) return undefined;
      const { bucket, index } = buildTarget;
      const { catalog } = this.#deps.buckets;
      dropIndexEntries(tx, index.id);
      const isKept = !isAwaited || wasInUse(index);
      const failed = withIndexBuildOutcome(index, "failed", error);
      catalog.save(tx, isKept ? withIndex(bucket, failed) : withoutIndex(bucket, index.id));
      return isKept ? buildTarget : undefined;
    });
    if (kept === undefined) return;
    const isRebuild = wasInUse(kept.index);
    const what = isRebuild ? `${this.#nameOf(kept)} could not be rebuilt` : "could not be built";
    this.#deps.warn(`Index ${what}: ${error}`);
  }
}

function wasInUse(index: Index): boolean {
  return index.isRebuilding === true || index.state === "ready";
}

/** Marks an index as ready after all its entries have been added. */
export function finishIndexBuild(
  { buckets }: DocumentWriteDependencies,
  tx: Transaction,
  buildTarget: BuildTarget & {
    readonly namespace: SessionNamespace;
    readonly duplicate?: string | undefined;
  },
): void {
  const { catalog } = buckets;
  const { namespaceId, name } = buildTarget.bucket;
  const bucket = catalog.find(tx, namespaceId, name) as Bucket;
  const index = bucket.indexes.find(({ id }) => id === buildTarget.index.id) as Index;
  const ready = withIndexBuildOutcome(index, "ready", buildTarget.duplicate);
  catalog.save(tx, withIndex(bucket, ready));
  dropIndexBuildRows(tx, index.id);
  if (wasInUse(index) || searchIndexNameOf(index) !== undefined) return;
  const target = { namespace: buildTarget.namespace, bucket };
  buckets.recordDefinitionChange(tx, target, { kind: "createIndexes", is: { index: ready } });
}

export function withoutIndex(bucket: Bucket, indexId: number): Bucket {
  return { ...bucket, indexes: bucket.indexes.filter(({ id }) => id !== indexId) };
}

/** Returns true for a transient error of the log or the disk. */
function isTransient(error: unknown): error is CronosError {
  return isCronosError(error) && (error.kind === "retry" || error.code === "IO");
}

function dropped(): Error {
  return mqlError("IndexNotFound", "The index was dropped while it was built");
}
