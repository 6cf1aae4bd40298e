/**
 * Runs BUCKET.UPDATE and BUCKET.DELETE in batches. The documents are found in one snapshot, and
 * each batch changes only the documents that still match.
 */
import { PARTLY_APPLIED_ERROR_SUFFIX } from "../../../base/outcome.ts";
import { readField } from "../../../bson/read.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { OWN_TRANSACTION_BYTES_MIN } from "../../../engine/documents/change-first-match.ts";
import { firstDocument } from "../../../engine/documents/document-cursor.ts";
import { LARGE_DOCUMENT_BYTES } from "../../../engine/documents/large-write-preparer.ts";
import { awaitMultiCommitWrite } from "../../../engine/documents/multi-commit-write.ts";
import type { BaseBucketRequest, MaybePromise } from "../../../engine/documents/documents-api.ts";
import type { SessionCallContext } from "../../../engine/sessions/call-context.ts";
import { mongoCodeOf, mongoErrorCodes } from "../../../mql/mql-error.ts";
import { mapAsyncInSlices } from "../../../ports/map-in-slices.ts";
import type { ChangeCandidates } from "./change-candidates.ts";
import type { CursorBatch, BucketCursor } from "./bucket-cursors.ts";
import { runTranslatingBucketErrors } from "./bucket-errors.ts";
import { writeDocumentIdsReply } from "./document-forms.ts";
import { waitUntilWritesAllowed } from "../command-writes.ts";
import { andThen, expectSync, mapInOrder } from "../../../engine/documents/maybe-promise.ts";
import type { DocumentsCursorOptions } from "./find.ts";
import { isReplyError, ReplyError } from "../reply-error.ts";
import { toSerializableError } from "../transaction-failure.ts";
import { nextSlice, TIME_SLICE_MS } from "../../../ports/scheduler.ts";

/** A transaction costs twice as much as one operation, so it is used only where that would take long. */
const SLICED_UPDATES_MIN = 5_000;
/** This ends a slice under a clock that stands still. */
const SLICE_BATCHES_MAX = 100;
const binaryCollation = new Map([["locale", "simple"]]);

export type PauseOptions = Pick<BaseBucketRequest, "pausesIfLarge" | "slowDocumentBytes">;

export interface BatchResult {
  /** The number of documents that still matched, including those that an update left as they were. */
  readonly matched: number;
  readonly changedIds: readonly BsonValue[];
}

export function combineResults(results: readonly BatchResult[]): BatchResult {
  const matched = results.reduce((sum, result) => sum + result.matched, 0);
  return { matched, changedIds: results.flatMap(({ changedIds }) => changedIds) };
}

/**
 * Changes the documents that still match. For several documents it runs inside
 * Documents.atomically(), so a batch is all or nothing.
 */
export type DocumentBatchMutator = (
  context: SessionCallContext,
  documents: readonly Buffer[],
  pauses: PauseOptions,
) => MaybePromise<BatchResult>;

export interface UpdateOrDeleteCursorOptions extends Omit<
  DocumentsCursorOptions,
  "shape" | "found"
> {
  readonly found: ChangeCandidates;
  readonly context: SessionCallContext;
  readonly kind: "UPDATE" | "DELETE";
  /** Whether all batches run in one command, with a single reply (the ALL option). */
  readonly isAll: boolean;
  readonly change: DocumentBatchMutator;
  /** Whether the first batch is the client's choice of documents: it has a sort and a LIMIT. */
  readonly selectsFirst: boolean;
  /** The upsert to run if no document matches. */
  readonly onNone?: DocumentBatchMutator | undefined;
  /** The size of the update in the command. */
  readonly updateBytes?: number | undefined;
  /** Whether `change` uses more of the documents than their ids. */
  readonly readsDocuments?: boolean | undefined;
}

export class UpdateOrDeleteCursor implements BucketCursor {
  readonly #options: UpdateOrDeleteCursorOptions;
  readonly #found: ChangeCandidates;
  #mayUpsert = true;
  #hasReplied = false;

  constructor(options: UpdateOrDeleteCursorOptions) {
    this.#options = options;
    this.#found = options.found;
  }

  get bucket(): string {
    return this.#options.bucket;
  }

  get query(): BucketCursor["query"] {
    return this.#options.query;
  }

  next(): MaybePromise<CursorBatch> {
    const { context, isAll } = this.#options;
    if (!isAll) return andThen(this.#change(), ({ changedIds }) => this.#batch(changedIds));
    const ids: BsonValue[] = [];
    if (!context.isAtomic) {
      return awaitMultiCommitWrite(context, this.#changeAll(ids), () => ids.length > 0);
    }
    context.atomically(() => {
      do for (const id of expectSync(this.#change()).changedIds) ids.push(id);
      while (!this.#found.isExhausted);
    });
    return this.#batch(ids);
  }

  /** Runs all batches, and yields to other clients between them. */
  async #changeAll(ids: BsonValue[]): Promise<CursorBatch> {
    const { context } = this.#options;
    try {
      for (;;) {
        for (const id of (await this.#change()).changedIds) ids.push(id);
        if (this.#found.isExhausted) return this.#batch(ids);
        await this.#pause();
      }
    } catch (error) {
      if (ids.length === 0) throw error;
      // Abort the transaction: earlier batches may span shards, where they cannot be undone
      // separately.
      context.transaction?.end(toSerializableError(error));
      if (context.isAutocommit && isReplyError(error)) {
        throw new ReplyError(error.message + PARTLY_APPLIED_ERROR_SUFFIX);
      }
      throw error;
    }
  }

  async #pause(): Promise<void> {
    const { client } = this.#options;
    await nextSlice(client.server.clock);
    await waitUntilWritesAllowed(client);
  }

  /**
   * Changes one batch. It passes over batches whose reply would be empty, because clients take an
   * empty batch for the end.
   */
  #change(): MaybePromise<BatchResult> {
    const { context, client } = this.#options;
    let result = this.#changeNext();
    if (context.isAtomic || client.isInForwardedExec === true) {
      while (!(result instanceof Promise) && this.#passesOver(result)) result = this.#changeNext();
    }
    return andThen(result, (first) => (this.#passesOver(first) ? this.#changeLater() : first));
  }

  async #changeLater(): Promise<BatchResult> {
    const { clock } = this.#options.client.server;
    // With a pause after each candidate, other clients could take them as fast as they are tried.
    for (let sliceEnd = 0, tries = 0; ; tries++) {
      if (tries % SLICE_BATCHES_MAX === 0 || clock.monotonic() >= sliceEnd) {
        await this.#pause();
        sliceEnd = clock.monotonic() + TIME_SLICE_MS;
      }
      const result = await this.#changeNext();
      if (!this.#passesOver(result)) return result;
    }
  }

  #passesOver({ matched, changedIds }: BatchResult): boolean {
    const { onNone, client, limit, selectsFirst } = this.#options;
    if (matched === 0) return (this.#mayUpsert && onNone !== undefined) || !this.#found.isExhausted;
    // A RESP3 reply says whether the cursor is exhausted, so it may be empty.
    if (changedIds.length > 0 || this.#found.isExhausted || client.version !== 2) return false;
    // Repeating an update of one document, or of the first few in an order, must not change others.
    return this.#hasReplied || (limit > 1 && !selectsFirst);
  }

  #changeNext(): MaybePromise<BatchResult> {
    const { limit, bucket, change, onNone } = this.#options;
    const mayUpsert = this.#mayUpsert;
    this.#mayUpsert = false;
    return runTranslatingBucketErrors(bucket, () => {
      return andThen(this.#found.next(limit), (documents) => {
        if (documents.length === 0)
          return mayUpsert && onNone ? this.#changeFound(documents, onNone) : combineResults([]);
        return andThen(this.#changeFound(documents, change), (result) => {
          this.#found.record(documents, result.matched);
          this.#mayUpsert = mayUpsert && result.matched === 0;
          return result;
        });
      });
    });
  }

  #changeFound(found: readonly Buffer[], change: DocumentBatchMutator): MaybePromise<BatchResult> {
    const { client, context, bucket, kind, updateBytes = 0, readsDocuments } = this.#options;
    const service = client.server.engine.documents;
    const run = (inner: SessionCallContext) => change(inner, found, {});
    if (context.isAtomic || client.isInForwardedExec === true)
      return service.atomically(context, bucket, run);
    const largest = found.reduce((most, { length }) => Math.max(most, length), updateBytes);
    if (largest >= LARGE_DOCUMENT_BYTES) {
      // One call on one document is atomic by itself.
      if (found.length <= 1 && readsDocuments !== true)
        return change(context, found, { pausesIfLarge: true });
      const bytes = found.reduce((sum, { length }) => sum + length + updateBytes, 0);
      if (bytes >= OWN_TRANSACTION_BYTES_MIN) return this.#changeInSlices(found, change);
    }
    if (kind === "UPDATE" && found.length >= SLICED_UPDATES_MIN)
      return service.atomicallyInSlices(context, bucket, run);
    return this.#changeAtOnceUnlessSlow(found, change);
  }

  #changeAtOnceUnlessSlow(
    found: readonly Buffer[],
    change: DocumentBatchMutator,
  ): MaybePromise<BatchResult> {
    const { client, context, bucket, readsDocuments } = this.#options;
    let attempts = 0;
    const ifSlow = (error: unknown): MaybePromise<BatchResult> => {
      if (mongoCodeOf(error) !== mongoErrorCodes.MaxTimeMSExpired) throw error;
      return this.#changeInSlices(found, change);
    };
    try {
      const result = client.server.engine.documents.atomically(context, bucket, (inner) => {
        // A bucket on other shards is already in a transaction, which can pause.
        const pauses = inner.isAtomic
          ? { slowDocumentBytes: OWN_TRANSACTION_BYTES_MIN }
          : { pausesIfLarge: true };
        const isOutdated = attempts++ > 0 && readsDocuments === true;
        const current = isOutdated ? this.#readAgain(inner, found) : found;
        return andThen(current, (documents) => change(inner, documents, pauses));
      });
      return result instanceof Promise ? result.catch(ifSlow) : result;
    } catch (error) {
      return ifSlow(error);
    }
  }

  #changeInSlices(
    found: readonly Buffer[],
    change: DocumentBatchMutator,
  ): MaybePromise<BatchResult> {
    const { client, context, bucket, updateBytes = 0, readsDocuments } = this.#options;
    const service = client.server.engine.documents;
    return service.atomicallyInSlices<BatchResult>(context, bucket, (inner, mayPause) => {
      const current = readsDocuments === true ? this.#readAgain(inner, found) : found;
      return andThen(current, (documents) => {
        if (!mayPause) return change(inner, documents, {});
        // An upsert has no documents.
        const parts = found.length === 0 ? [found] : isolateLarge(documents, updateBytes);
        const results = mapAsyncInSlices(client.server.clock, parts, (part) =>
          change(inner, part, { pausesIfLarge: true }),
        );
        return results.then(combineResults);
      });
    });
  }

  /** Another client may have moved the array element that "$" stands for during a pause. */
  #readAgain(context: SessionCallContext, found: readonly Buffer[]): MaybePromise<Buffer[]> {
    const { client, bucket } = this.#options;
    const { engine, clock } = client.server;
    const read = (id: BsonValue) => {
      const filter = new Map([["_id", new Map([["$eq", id]])]]);
      return firstDocument(
        engine.documents.find(context, { bucket, filter, collation: binaryCollation, limit: 1 }),
      );
    };
    const ids = documentIds(found);
    const current = context.isAtomic ? mapInOrder(ids, read) : mapAsyncInSlices(clock, ids, read);
    return andThen(current, (all) => all.filter((document) => document !== undefined));
  }

  #batch(ids: readonly BsonValue[]): CursorBatch {
    const { client, tellsEnd } = this.#options;
    const { isExhausted } = this.#found;
    this.#hasReplied = true;
    return {
      isExhausted,
      isOver: isExhausted && tellsEnd,
      name: "object_ids",
      write: (reply) => writeDocumentIdsReply(reply, client.attributes, ids),
    };
  }

  close(): void {
    this.#found.close();
  }
}

/** Gives each large document a call of its own, because only such a call is prepared in slices. */
function* isolateLarge(documents: readonly Buffer[], updateBytes: number): Iterable<Buffer[]> {
  let from = 0;
  for (const [at, document] of documents.entries()) {
    if (document.length + updateBytes < LARGE_DOCUMENT_BYTES) continue;
    if (from < at) yield documents.slice(from, at);
    yield [document];
    from = at + 1;
  }
  if (from < documents.length) yield documents.slice(from);
}

export function documentIds(documents: readonly Buffer[]): readonly BsonValue[] {
  return documents.map((document) => readField(document, "_id") ?? null);
}
