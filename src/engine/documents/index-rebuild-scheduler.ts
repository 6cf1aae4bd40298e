/**
 * Rebuilds indexes that another software version wrote, when the database is opened or a node
 * becomes the leader. index-builder.ts performs the builds. It also adds the index on collated ids
 * to the buckets of earlier releases.
 *
 * A unique index cannot detect duplicates until it has all its entries again. Writes that can wait
 * do so here, and BucketWriter rejects all other writes.
 */
import { CronosError, isCronosError, toCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import type { Bucket, Index } from "../../models/documents/bucket.ts";
import type { BucketFinder } from "../../models/documents/catalog.ts";
import {
  isCollatedIdIndex,
  lacksCollatedIdIndex,
} from "../../models/documents/collated-id-index.ts";
import {
  addCollatedIdIndex,
  dropStaleIndexEntries,
  rebuildFoundDuplicateKeys,
  isIncompleteUniqueIndex,
} from "../../models/documents/rebuilt-index.ts";
import { parseBucketDefinitionKey } from "../../models/documents/rows.ts";
import type { Timer } from "../../ports/clock.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import type { MaybePromise } from "./documents-api.ts";
import type { IndexBuilder, IndexBuilderDependencies } from "./index-builder.ts";
import { isPerDocumentError } from "./insert-documents.ts";

/**
 * The maximum number of concurrent rebuilds. Each takes a few milliseconds of every event loop
 * tick.
 */
const RUNNING_MAX = 2;
/** The maximum number of writes that wait for a rebuild. Further writes are rejected. */
const WAITING_MAX = 10_000;
/** The interval between attempts to add the index on collated ids to a bucket. */
const ID_INDEX_RETRY_MS = 60_000;

interface RebuildTarget {
  readonly bucket: Bucket;
  readonly index: Index;
}

export interface RebuildWaitOptions {
  readonly bucket: string;
  readonly maxTimeMs?: number | undefined;
  /**
   * Whether the write changes nothing when it fails, so that it can be attempted before waiting.
   */
  readonly isWhole: boolean;
}

const OTHER_VERSION = "another version of CronosDB or Node.js wrote them";

export class IndexRebuildScheduler {
  readonly #deps: IndexBuilderDependencies;
  readonly #builder: IndexBuilder;
  /** The number of running rebuild loops. It is usually 0, and then writes skip all checks. */
  #running = 0;
  #waiting = 0;
  #idIndexTimer: Timer | undefined;
  #isClosed = false;

  constructor(deps: IndexBuilderDependencies, builder: IndexBuilder) {
    this.#deps = deps;
    this.#builder = builder;
  }

  /** Starts the rebuilds. Must be called only on a leader, before its first write. */
  start(find: BucketFinder): void {
    const { buckets, warn } = this.#deps;
    const targets: RebuildTarget[] = [];
    for (const bucket of find(({ indexes }) => indexes.some(needsRebuild))) {
      for (const index of bucket.indexes.filter(needsRebuild)) targets.push({ bucket, index });
    }
    for (const bucket of find(({ indexes }) => indexes.some((index) => index.hasStaleEntries)))
      this.#dropStale(bucket);
    const rebuilt = targets.map(({ index }) => index).filter((index) => index.isRebuilding);
    const ordinary = rebuilt.filter(({ fields }) => fields.length > 0);
    const collated = ordinary.filter(({ collation }) => collation !== undefined).length;
    const sparse = ordinary.filter(
      (index) => index.isSparse && index.collation === undefined,
    ).length;
    const report = (kind: string, count: number, reason = OTHER_VERSION): void => {
      if (count > 0) warn(`Rebuilding ${kind} in the background, because ${reason}: ${count}`);
    };
    report("indexes with a collation", collated);
    report("sparse indexes", sparse);
    report("text and geo indexes", rebuilt.length - ordinary.length);
    report("indexes", ordinary.length - collated - sparse, "a repair has dropped their entries");
    // The list is consumed from its end. Unique indexes are rebuilt first because writes wait for
    // them.
    targets.sort((a, b) => Number(a.index.isUnique) - Number(b.index.isUnique));
    const queues = Math.min(RUNNING_MAX, targets.length);
    for (let queue = 0; queue < queues; queue++) void this.#run(targets);
    if (buckets.shard === 0) void this.#addIdIndexes(find(lacksCollatedIdIndex));
  }

  /**
   * Called when a definition was stored. A shard that receives a new index on collated ids builds it
   * at once, so that its writes wait instead of failing.
   */
  defined(definitionKey: Key): void {
    const { buckets, shard } = this.#deps;
    if (buckets.shard === 0) return;
    const { namespaceId, name } = parseBucketDefinitionKey(definitionKey);
    const bucket = buckets.catalog.find(shard.tip, namespaceId, name);
    const index = bucket?.indexes.find(isCollatedIdIndex);
    if (bucket !== undefined && index?.isRebuilding === true) void this.#run([{ bucket, index }]);
  }

  close(): void {
    this.#isClosed = true;
    this.#idIndexTimer?.cancel();
  }

  /** Runs a document write, and delays it if a unique index of its bucket is being rebuilt. */
  guard<T>(
    context: SessionCallContext,
    write: RebuildWaitOptions,
    run: () => MaybePromise<T>,
  ): MaybePromise<T> {
    // Run at once if nothing is being rebuilt, or in a transaction, which would still read its old
    // snapshot after waiting.
    if (this.#running === 0 || !context.isAutocommit) return run();
    const targets = this.#incomplete(context, write.bucket);
    if (targets.length === 0) return run();
    const later = (): Promise<T> => this.#wait(targets, write).then(run);
    if (!write.isWhole) return later();
    const retry = (error: unknown): Promise<T> => {
      if (isCronosError(error, "OVERLOADED")) return later();
      throw error;
    };
    try {
      const result = run();
      return result instanceof Promise ? result.catch(retry) : result;
    } catch (error) {
      return retry(error);
    }
  }

  async #addIdIndexes(lacking: readonly Bucket[]): Promise<void> {
    const { buckets, shard, clock, warn } = this.#deps;
    if (lacking.length === 0) return;
    this.#running++;
    const added = await Promise.all(lacking.map((bucket) => this.#addIdIndex(bucket)));
    this.#running--;
    if (this.#isClosed) return;
    const targets = added.filter((target) => target !== undefined);
    const retry = (): void => {
      const all = Array.from(buckets.catalog.list(shard.tip));
      void this.#addIdIndexes(all.filter(lacksCollatedIdIndex));
    };
    if (targets.length < lacking.length) this.#idIndexTimer = clock.after(ID_INDEX_RETRY_MS, retry);
    if (targets.length === 0) return;
    warn(`Indexing the ids of buckets with a collation in the background: ${targets.length}`);
    await this.#run(targets);
  }

  /** Returns undefined if the index cannot be added now. */
  async #addIdIndex({ namespaceId, name }: Bucket): Promise<RebuildTarget | undefined> {
    const { buckets, shard, capabilities, warn } = this.#deps;
    // An earlier release would take the index for an explicit one, and reject it in a divided bucket.
    if (capabilities?.supports("collatedIdIndexes") === false) return undefined;
    try {
      return await shard.execute((tx) => {
        const bucket = buckets.catalog.find(tx, namespaceId, name);
        if (bucket === undefined || !lacksCollatedIdIndex(bucket)) return undefined;
        // A new index would make a move start again.
        if (bucket.placement?.move !== undefined) return undefined;
        return { bucket, index: addCollatedIdIndex(tx, buckets.catalog, bucket) };
      });
    } catch (error) {
      const { message } = toCronosError(error);
      if (!this.#isClosed) warn(`The ids of ${name} cannot be indexed now: ${message}`);
      return undefined;
    }
  }

  #dropStale({ namespaceId, name }: Bucket): void {
    const {
      buckets: { catalog },
      shard,
    } = this.#deps;
    const dropped = shard.execute((tx) => {
      const bucket = catalog.find(tx, namespaceId, name);
      if (bucket !== undefined) dropStaleIndexEntries(tx, catalog, bucket);
    });
    // Ignore a failure, because the index build retries the drop and reports why it cannot write.
    dropped.catch(() => {});
  }

  async #run(targets: RebuildTarget[]): Promise<void> {
    this.#running++;
    for (
      let target = targets.pop();
      target !== undefined && !this.#isClosed;
      target = targets.pop()
    ) {
      const { bucket, index } = target;
      await this.#builder.build(index.id, bucket).catch((error: unknown) => {
        // Stay silent during shutdown, and for errors that a document caused, which the builder has
        // already logged.
        if (this.#isClosed || isPerDocumentError(error) || isCronosError(error, "CLOSED")) return;
        const { message } = toCronosError(error);
        this.#deps.warn(`Rebuild of index '${index.name}' of ${bucket.name} stopped: ${message}`);
      });
    }
    this.#running--;
  }

  #incomplete(context: SessionCallContext, name: string): readonly RebuildTarget[] {
    const { buckets, shard } = this.#deps;
    const namespace = buckets.namespaceOf(context);
    const bucket = namespace && buckets.catalog.find(shard.tip, namespace.id, name);
    if (bucket === undefined) return [];
    const indexes = bucket.indexes.filter((index) => isIncompleteUniqueIndex(shard.tip, index));
    return indexes.map((index) => ({ bucket, index }));
  }

  /**
   * Waits until the indexes have all entries. Returns early on a timeout or a stalled build, and
   * the write then fails with its own error.
   */
  async #wait(
    targets: readonly RebuildTarget[],
    { maxTimeMs = 0 }: RebuildWaitOptions,
  ): Promise<void> {
    if (this.#waiting >= WAITING_MAX) return;
    this.#waiting++;
    const filled = targets.map(({ bucket, index }) => this.#builder.whenFilled(index.id, bucket));
    const all = Promise.all(filled);
    await (maxTimeMs > 0 ? awaitWithTimeout(this.#deps.clock, maxTimeMs, all) : all);
    this.#waiting--;
    if (this.#isClosed) throw new CronosError("CLOSED", "Database is closed");
  }
}

function needsRebuild(index: Index): boolean {
  return index.isRebuilding === true || rebuildFoundDuplicateKeys(index);
}
