/**
 * Resolves duplicate _id values in divided buckets. The document on the lowest shard stays. The
 * others move unchanged to the bucket NAME.duplicates.1 on shard 0, or to the next numbered bucket
 * in which the _id is free. A copy is durable before its original is deleted, so an interrupted
 * repair loses nothing and can be run again.
 */
import { must } from "../../base/assert.ts";
import { CronosError, isCronosError } from "../../base/errors.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { allSettledOrThrow } from "../../engine/common/all-settled-or-throw.ts";
import { listNonMetaShards, shardDirectory } from "../../engine/layout/directories.ts";
import { storedShardCount } from "../../engine/layout/rows.ts";
import { checkShardsExist } from "../../engine/open/shard-directories.ts";
import {
  BucketWriter,
  readDocumentByIdKey,
  documentIdKey,
} from "../../models/documents/bucket-writer.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { BucketCatalog, BUCKET_NAME_BYTES_MAX, newUuid } from "../../models/documents/catalog.ts";
import { bucketsDividedByNonIdKey } from "../../models/documents/duplicate-ids.ts";
import type { DuplicateId } from "../../models/documents/duplicate-ids.ts";
import { canBucketChangeShards } from "../../models/documents/placement-rules.ts";
import { isOnlyOnShard, placementOf } from "../../models/documents/placement.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { findConfirmedDuplicateIds } from "../../sharding/documents/confirmed-duplicates.ts";
import type { RepairDependencies } from "./repair-dependencies.ts";
import { withOfflineShard } from "./stopped-shard.ts";

/** The number of documents that share one fsync. */
const BATCH_DOCUMENTS = 32;

/**
 * Moves documents with a duplicate _id to separate buckets. Returns a message for each document.
 */
export async function repairDuplicateIds(
  dataDir: string,
  deps: RepairDependencies,
): Promise<string[]> {
  if ((await listNonMetaShards(deps.disk, dataDir)).length === 0) return [];
  return new DuplicatesRepair(dataDir, deps).run();
}

class DuplicatesRepair {
  readonly #dataDir: string;
  readonly #deps: RepairDependencies;
  readonly #shards = new Map<number, Shard>();
  readonly #catalog = new BucketCatalog();

  constructor(dataDir: string, deps: RepairDependencies) {
    this.#dataDir = dataDir;
    this.#deps = deps;
  }

  run(): Promise<string[]> {
    return this.#withShards([META_SHARD], async () => {
      const { tip } = this.#shard(META_SHARD);
      const used = bucketsDividedByNonIdKey(tip).flatMap((bucket) => placementOf(bucket).shards);
      if (used.length === 0) return [];
      await checkShardsExist(this.#deps.disk, this.#dataDir, storedShardCount(tip));
      const others = [...new Set(used)].filter((shard) => shard !== META_SHARD);
      return this.#withShards(others, () => this.#quarantineAll()).catch(withAdvice);
    });
  }

  async #withShards<T>([first, ...rest]: readonly number[], work: () => Promise<T>): Promise<T> {
    if (first === undefined) return work();
    const path = shardDirectory(this.#dataDir, first);
    const unlock = await this.#deps.disk.lockDirectory(path);
    return withOfflineShard(path, this.#deps, (shard) => {
      this.#shards.set(first, shard);
      return this.#withShards(rest, work);
    }).finally(unlock);
  }

  async #quarantineAll(): Promise<string[]> {
    const extras = findConfirmedDuplicateIds((shard) => this.#shard(shard).tip).flatMap(
      (duplicate) => {
        return duplicate.shards.slice(1).map((shard) => ({ duplicate, shard }));
      },
    );
    const lines: string[] = [];
    for (let at = 0; at < extras.length; at += BATCH_DOCUMENTS) {
      const batch = extras.slice(at, at + BATCH_DOCUMENTS);
      const moved = batch.map(({ duplicate, shard }) => this.#quarantine(duplicate, shard));
      lines.push(...(await allSettledOrThrow(moved)));
    }
    return lines;
  }

  async #quarantine({ namespace, bucket, idKey, id }: DuplicateId, from: number): Promise<string> {
    const source = this.#shard(from);
    const document = Buffer.from(must(readDocumentByIdKey(source.tip, bucket.id, idKey)));
    const aside = await this.#shard(META_SHARD).execute((tx) =>
      this.#storeCopy(tx, bucket, document),
    );
    await source.execute((tx) => {
      // Prefer the shard's local bucket definition, which has the state of its indexes. The shard
      // may lack one if it missed a move.
      const own = [...this.#catalog.list(tx)].find((each) => each.id === bucket.id);
      const writer = this.#writerOf(tx, own ?? bucket);
      writer.delete(document);
      writer.finish();
    });
    const problem = `Duplicate _id ${id} in '${namespace}.${bucket.name}'`;
    return `${problem}: the document of shard ${from} is now in '${namespace}.${aside}'`;
  }

  /** Stores a copy of `document` in a NAME.duplicates.N bucket, and returns that bucket's name. */
  #storeCopy(tx: Transaction, original: Bucket, document: Buffer): string {
    const { namespaceId } = original;
    for (let number = 1; ; number++) {
      const name = duplicatesBucketName(original, number);
      const bucket =
        this.#catalog.find(tx, namespaceId, name) ??
        this.#catalog.create(tx, { namespaceId, name, uuid: newUuid(this.#deps.random) });
      if (!canKeepCopies(bucket)) continue;
      const present = readDocumentByIdKey(tx, bucket.id, documentIdKey(document));
      if (present?.equals(document) === true) return name;
      if (present !== undefined) continue;
      const writer = this.#writerOf(tx, bucket);
      writer.insert(document);
      writer.finish();
      return name;
    }
  }

  #writerOf(tx: Transaction, bucket: Bucket): BucketWriter {
    const catalog = this.#catalog;
    return new BucketWriter({ tx, catalog, bucket, fullName: bucket.name, skipsValidator: true });
  }

  #shard(number: number): Shard {
    return must(this.#shards.get(number));
  }
}

function duplicatesBucketName({ name, id }: Bucket, number: number): string {
  const suffix = `.duplicates.${number}`;
  return Buffer.byteLength(name + suffix) <= BUCKET_NAME_BYTES_MAX
    ? name + suffix
    : `${id}${suffix}`;
}

/**
 * Returns true if the bucket can safely hold duplicate documents. A user may have created a bucket
 * of this name with options that would drop documents.
 */
function canKeepCopies(bucket: Bucket): boolean {
  const isPlain = canBucketChangeShards(bucket) && bucket.indexes.length === 0;
  return isPlain && !bucket.isRemoved && isOnlyOnShard(bucket, META_SHARD);
}

function withAdvice(error: unknown): never {
  if (!isCronosError(error, "CORRUPTION")) throw error;
  const text = "Cannot look for duplicate ids: repair the directories in shards/ first";
  throw new CronosError(error.code, `${text}. ${error.message}`, { cause: error });
}
