/**
 * The new versions, index keys and entries of the documents that one atomic update or delete
 * changes. They are computed in time slices, and each is used only if its document is still the same.
 */
import { isCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { compiledRulesOfBucket } from "../../models/documents/bucket-rules.ts";
import { documentIdKey } from "../../models/documents/bucket-writer.ts";
import type { BucketWriter } from "../../models/documents/bucket-writer.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { draftEntries } from "../../models/documents/prepared-entries.ts";
import type { EntryChange } from "../../models/documents/prepared-entries.ts";
import type { StoredFilters } from "../../models/documents/stored-filters.ts";
import { computeYieldingIfSlow } from "../../mql/pauses.ts";
import type { Pausable } from "../../mql/steps.ts";
import type { CompiledUpdate } from "../../mql/update/update.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { Drafted } from "../../shard/write-draft.ts";
import type { CompiledUpdateOrDelete, MatchedDocument } from "./pausable-evaluator.ts";
import { preparedChangesOf, prepareKeys } from "./prepared-keys.ts";

/** An update can make each document much larger. Further results are left to the operation. */
const RESULT_BYTES_MAX = 8 * 1024 * 1024;
/** A draft causes a flush, so it is used only where writing the entries would take over 70 ms. */
const DRAFTED_ENTRIES_MIN = 100_000;

export class PreparedBatch {
  readonly bucket: Bucket;
  readonly #matches = new Map<Key, MatchedDocument>();
  /** The changes for the draft, by stored document. */
  readonly #changes = new Map<Buffer, readonly EntryChange[]>();
  #needsDraft = false;
  /** Its result is the bytes for Transaction.useReserve(). */
  #drafted: Drafted<number> | undefined;

  constructor(bucket: Bucket) {
    this.bucket = bucket;
  }

  get needsDraft(): boolean {
    return this.#needsDraft;
  }

  /** Matches that come from `earlier` are not computed again. */
  *prepare(
    matches: readonly MatchedDocument[],
    { update, filters }: CompiledUpdateOrDelete,
    earlier: PreparedBatch | undefined,
  ): Pausable<void> {
    let bytes = 0;
    for (const given of matches) {
      const known = earlier?.find(given.document);
      // The store may keep its own Buffer object for long, and the prepared keys with it.
      let match = known ?? { ...given, document: given.document.subarray() };
      if (bytes < RESULT_BYTES_MAX) {
        if (update && !known?.applied) match = yield* withResult(match, update, filters);
        const after = match.applied?.changed?.document;
        earlier?.lendKeys(match.document, after);
        if (!update || after) yield* this.#prepareEntries(match.document, after);
        bytes += after?.length ?? 0;
      }
      this.#matches.set(documentIdKey(match.document), match);
      yield;
    }
    const changes = [...this.#changes.values()].flat();
    const entries = changes.reduce(
      (sum, { added, removed }) => sum + added.length + removed.length,
      0,
    );
    this.#needsDraft = entries >= DRAFTED_ENTRIES_MIN;
  }

  *#prepareEntries(before: Buffer, after: Buffer | undefined): Pausable<void> {
    const write = { bucket: this.bucket, before, after };
    yield* prepareKeys(write);
    // Whether a unique key is free depends on the documents that the operation has changed before.
    const independent = preparedChangesOf(write).filter(({ index }) => {
      return after === undefined || !(index.isUnique || index.preparesUnique);
    });
    this.#changes.set(before, independent);
  }

  /** The caller must call release() afterwards. */
  async buildDraft(shard: Shard): Promise<void> {
    this.#needsDraft = false;
    this.#drafted = await shard.drafts.build((draft) =>
      draftEntries(draft, [...this.#changes.values()].flat()),
    );
  }

  find(document: Buffer): MatchedDocument | undefined {
    const match = this.#matches.get(documentIdKey(document));
    return match?.document.equals(document) === true ? match : undefined;
  }

  /** Passes the prepared keys on to a newer version of a document, where its indexed fields are the same. */
  lendKeys(before: Buffer, after: Buffer | undefined): void {
    const match = this.#matches.get(documentIdKey(before));
    if (match === undefined || match.document === before) return;
    const earlier = { before: match.document, after: match.applied?.changed?.document };
    for (const rules of compiledRulesOfBucket(this.bucket).withEntries)
      rules.reuse(earlier, { before, after });
  }

  /** Whether others have changed so many of the matches that another preparation would be wasted too. */
  isContended(matches: readonly MatchedDocument[]): boolean {
    return this.#countPrepared(matches) < matches.length / 2;
  }

  #countPrepared(matches: readonly MatchedDocument[]): number {
    const own = new Set(this.#matches.values());
    return matches.filter((match) => own.has(match)).length;
  }

  /** Whether exactly these matches, as find() has returned them, are prepared. */
  covers(matches: readonly MatchedDocument[]): boolean {
    const { size } = this.#matches;
    return matches.length === size && this.#countPrepared(matches) === size;
  }

  /** Writes the entries if they have a valid draft. `writer` must then write all the matches. */
  applyDraft(tx: Transaction, writer: BucketWriter): void {
    if (this.#drafted?.draft.isValidAfter(tx) !== true) return;
    tx.useReserve(this.#drafted.result);
    if (this.#drafted.draft.applyTo(tx)) writer.appliedEntries = this.#changes;
  }

  release(): void {
    this.#drafted?.draft.release();
  }
}

function* withResult(
  match: MatchedDocument,
  update: CompiledUpdate,
  filters: StoredFilters | undefined,
): Pausable<MatchedDocument> {
  const { document, applied } = match;
  try {
    const { changed } = applied ?? {
      changed: update.applyInSteps ? yield* update.applyInSteps(document) : update.apply(document),
    };
    if (filters && changed)
      yield* computeYieldingIfSlow((after) => filters.prepare(after, document), changed.document);
    return { document, applied: { changed } };
  } catch (error) {
    // The operation reports the error if it finds this version of the document.
    if (!isCronosError(error)) throw error;
    return match;
  }
}
