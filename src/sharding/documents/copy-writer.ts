/**
 * Stores the documents that a target of a move receives from its sources.
 *
 * Each source is copied at its own pace. So when a document changes its shard during the move, the
 * new version can arrive before the deletion of the old one. It then waits in memory. A document
 * that still waits at the end of the move has a duplicate _id.
 */
import { assert, must } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import { getOrCreate } from "../../base/maps.ts";
import { LARGE_DOCUMENT_BYTES } from "../../engine/documents/large-write-preparer.ts";
import { prepareKeys } from "../../engine/documents/prepared-keys.ts";
import { compiledRulesOfBucket } from "../../models/documents/bucket-rules.ts";
import { BucketWriter, readDocumentByIdKey } from "../../models/documents/bucket-writer.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { formatDocumentId } from "../../models/documents/duplicate-ids.ts";
import { bucketAfterMove } from "../../models/documents/placement-rules.ts";
import { placementOf, shardOfDocument } from "../../models/documents/placement.ts";
import type { BucketShardLayout } from "../../models/documents/placement.ts";
import type { Pausable } from "../../mql/steps.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { duplicateIdsError } from "./confirmed-duplicates.ts";

const WAITING_BYTES_MAX = 64 * 1024 * 1024;

/** A document received from a source. `document` is undefined if the source has deleted it. */
export type CopiedDocument = readonly [idKey: Key, document: Buffer | undefined];

export class BucketCopyWriter {
  /** The definition of the new copy, which records the indexed fields that contain arrays. */
  copy: Bucket;
  readonly #namespace: string;
  readonly #sources: BucketShardLayout;
  /**
   * The documents whose _id is taken by a document from another source, by id key and source shard.
   */
  readonly #waiting = new Map<Key, Map<number, Buffer>>();
  #waitingBytes = 0;

  constructor(namespace: string, moving: Bucket) {
    this.copy = withoutUniqueness(must(bucketAfterMove(moving)));
    this.#namespace = namespace;
    this.#sources = placementOf(moving);
  }

  /** Returns steps that compute the index keys that would take too long in write(), if any would. */
  prepare(documents: readonly CopiedDocument[]): Pausable<void> | undefined {
    const { withEntries, slowFilters } = compiledRulesOfBucket(this.copy);
    const slowBytes = slowFilters.length > 0 ? 0 : LARGE_DOCUMENT_BYTES;
    const slow = documents.flatMap(([, it]) => (it && it.length >= slowBytes ? [it] : []));
    return slow.length > 0 && withEntries.length > 0 ? this.#prepareKeys(slow) : undefined;
  }

  *#prepareKeys(documents: readonly Buffer[]): Pausable<void> {
    for (const after of documents)
      yield* prepareKeys({ bucket: this.copy, before: undefined, after });
  }

  /** Stores as many of the documents as fit in one step, and returns their number. */
  write(tx: Transaction, source: number, documents: readonly CopiedDocument[]): number {
    assert(this.#sources.shards.includes(source), "A source must be a shard of the bucket");
    const save = (_: Transaction, shaped: Bucket): void => void (this.copy = shaped);
    const options = { tx, bucket: this.copy, fullName: this.copy.name, skipsValidator: true };
    const writer = new BucketWriter({ ...options, catalog: { save, saveShape: save } });
    let count = 0;
    for (const [idKey, document] of documents) {
      if (writer.isFull) break;
      count++;
      const old = readDocumentByIdKey(tx, this.copy.id, idKey);
      if (old === undefined) {
        if (document !== undefined) writer.insert(document, { hasNewId: true });
      } else if (shardOfDocument(this.#sources, old) !== source) {
        this.#changeWaiting(tx, source, [idKey, document]);
      } else {
        const next = document ?? this.#takeWaiting(tx, idKey);
        if (next === undefined) writer.delete(old);
        else writer.replace(old, next);
      }
    }
    writer.finish();
    if (this.#waitingBytes > WAITING_BYTES_MAX) this.checkComplete();
    return count;
  }

  /** Throws if a document could not be stored because another one has its _id. */
  checkComplete(): void {
    if (this.#waiting.size === 0) return;
    const duplicates = Array.from(this.#waiting.values(), (bySource) => {
      const [document] = bySource.values();
      return {
        namespace: this.#namespace,
        bucket: this.copy,
        id: formatDocumentId(must(document)),
      };
    });
    const advice = "Delete the extra documents, or stop the server and run `cronosdb repair`";
    throw duplicateIdsError(duplicates, advice);
  }

  #takeWaiting(tx: Transaction, idKey: Key): Buffer | undefined {
    const [first] = this.#waiting.get(idKey) ?? [];
    if (first === undefined) return undefined;
    const [source, document] = first;
    this.#changeWaiting(tx, source, [idKey, undefined]);
    return document;
  }

  /**
   * Updates `#waiting`, and reverts the update if `tx` is undone. That happens before a retry when
   * a prepared transaction has locked one of the rows that `tx` uses.
   */
  #changeWaiting(tx: Transaction, source: number, [idKey, document]: CopiedDocument): void {
    const before = this.#waiting.get(idKey)?.get(source);
    tx.onUndone(() => this.#setWaiting(idKey, source, before));
    this.#setWaiting(idKey, source, document);
  }

  #setWaiting(idKey: Key, source: number, document: Buffer | undefined): void {
    const bySource = getOrCreate(this.#waiting, idKey, () => new Map<number, Buffer>());
    this.#waitingBytes += (document?.length ?? 0) - (bySource.get(source)?.length ?? 0);
    if (document === undefined) bySource.delete(source);
    else bySource.set(source, Buffer.from(document));
    if (bySource.size === 0) this.#waiting.delete(idKey);
  }
}

/**
 * Disables the bucket's unique constraints. Documents arrive in any order, so two can briefly have
 * the same unique key.
 */
function withoutUniqueness(bucket: Bucket): Bucket {
  const relaxed = { isUnique: false, preparesUnique: false };
  return { ...bucket, indexes: bucket.indexes.map((index) => ({ ...index, ...relaxed })) };
}
