/**
 * Changes the options of indexes. Making an index unique takes two changes and does not block
 * writes: the first rejects new duplicates (`preparesUnique`), and the second scans for existing
 * duplicates.
 */
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { encodeValue } from "../../bson/write.ts";
import { withIndex } from "../../models/documents/bucket.ts";
import type { Bucket, Index } from "../../models/documents/bucket.ts";
import { checkOptionsAreEnforced, checkUniqueOption } from "../../models/documents/define-index.ts";
import { findDuplicates } from "../../models/documents/find-duplicates.ts";
import type { DuplicateKeyDocument } from "../../models/documents/find-duplicates.ts";
import { rebuildFoundDuplicateKeys } from "../../models/documents/rebuilt-index.ts";
import { mqlError } from "../../mql/mql-error.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import type { IndexOptionsUpdate, MaybePromise } from "./documents-api.ts";
import { requireIndex } from "./index-definitions.ts";
import type { DocumentWriteDependencies } from "./insert-documents.ts";
import { TimeSlicedReader } from "./time-sliced-reader.ts";
import type { ReadDecision } from "./time-sliced-reader.ts";

/**
 * The maximum size of the duplicate ids that an error lists. Each id adds `LISTED_ID_BYTES` of
 * overhead.
 */
const LISTED_BYTES_MAX = 1024 * 1024;
const LISTED_ID_BYTES = 16;

interface IndexInBucket {
  readonly bucket: Bucket;
  readonly index: Index;
}

export class IndexOptionUpdater {
  readonly #deps: DocumentWriteDependencies;
  /**
   * The ids of the indexes that are being scanned for duplicates. They must keep rejecting new
   * duplicates until the scan ends.
   */
  readonly #searched = new Set<number>();

  constructor(deps: DocumentWriteDependencies) {
    this.#deps = deps;
  }

  change(
    context: SessionCallContext,
    name: string,
    change: IndexOptionsUpdate,
  ): MaybePromise<void> {
    const target = context.write((tx) => this.#find(tx, context, { name, change }));
    if (this.#searched.has(target.index.id)) {
      const text = `Index '${target.index.name}' cannot be changed while it is being made unique`;
      throw mqlError("ConflictingOperationInProgress", text);
    }
    const save = (): void => {
      if (change.isDryRun === true) return;
      context.write((tx) => {
        const { bucket, index } = this.#find(tx, context, { name, change });
        if (index.id !== target.index.id) {
          throw mqlError("IndexNotFound", "The index was dropped while it was made unique");
        }
        const now = changed(index, change);
        const { buckets } = this.#deps;
        buckets.catalog.save(tx, withIndex(bucket, now));
        const modification = { kind: "modify", was: { index }, is: { index: now } } as const;
        buckets.recordDefinitionChange(tx, { namespace: context.namespace, bucket }, modification);
      });
    };
    const isKnownUnique = target.index.isUnique && !rebuildFoundDuplicateKeys(target.index);
    if (change.isUnique !== true || isKnownUnique) return save();
    if (!target.index.isUnique) checkPrepared(target.index);
    this.#searched.add(target.index.id);
    return this.#checkEntries(context, target)
      .then(save)
      .finally(() => this.#searched.delete(target.index.id));
  }

  #find(
    tx: Transaction,
    context: SessionCallContext,
    { name, change }: { readonly name: string; readonly change: IndexOptionsUpdate },
  ): IndexInBucket {
    const bucket = this.#deps.buckets.get(tx, context, name);
    return { bucket, index: requireIndex(bucket, change.index) };
  }

  /** Throws if there are duplicates. */
  async #checkEntries(
    context: SessionCallContext,
    { bucket, index }: IndexInBucket,
  ): Promise<void> {
    // Skip text and geo indexes, which have no `fields` and do not enforce uniqueness.
    if (index.fields.length === 0) return;
    const target = { bucketId: bucket.id, indexId: index.id };
    const open = (view: ReadView) => findDuplicates(view, target);
    let groups: BsonValue[][] = [];
    let bytes = 0;
    const take = ({ id, isFirst }: DuplicateKeyDocument): ReadDecision => {
      if (isFirst) groups.push([]);
      const { at, end } = encodeValue(id);
      bytes += end - at + LISTED_ID_BYTES;
      if (bytes > LISTED_BYTES_MAX) return "end";
      groups.at(-1)?.push(id);
      return "more";
    };
    const clear = (): void => {
      groups = [];
      bytes = 0;
    };
    await new TimeSlicedReader<DuplicateKeyDocument>({ ...this.#deps, context, open }).read({
      take,
      clear,
    });
    if (groups.length === 0) return;
    const violations = groups.map((ids): BsonDocument => new Map([["ids", ids]]));
    const text =
      "Cannot convert the index to unique. Please resolve conflicting documents before running " +
      "collMod again.";
    throw mqlError("CannotConvertIndexToUnique", text, { details: { violations } });
  }
}

function checkPrepared({ key, name, state, preparesUnique }: Index): void {
  checkUniqueOption({ key });
  checkOptionsAreEnforced({ key, isUnique: true });
  if (!preparesUnique) {
    const text = "Cannot make index unique with 'prepareUnique=false'.";
    throw mqlError("InvalidOptions", `${text} Run collMod to set it first.`);
  }
  if (state === "ready") return;
  const text = `Index '${name}' must be ready to be made unique: its state is '${state}'`;
  throw mqlError("ConflictingOperationInProgress", text);
}

function changed(index: Index, change: IndexOptionsUpdate): Index {
  const { expireAfterSeconds = index.expireAfterSeconds, isHidden = index.isHidden } = change;
  const { isUnique = index.isUnique, preparesUnique = index.preparesUnique } = change;
  const isPrepared = preparesUnique && !isUnique;
  // Clear a recorded duplicate: either the scan just found none, or the index is no longer unique.
  const error =
    rebuildFoundDuplicateKeys(index) && change.isUnique !== undefined ? undefined : index.error;
  return { ...index, expireAfterSeconds, isHidden, isUnique, preparesUnique: isPrepared, error };
}
