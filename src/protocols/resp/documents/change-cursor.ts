/**
 * Runs BUCKET.UPDATE and BUCKET.DELETE in batches. The documents are found in one snapshot, and
 * each batch changes only the documents that still match.
 */
import { readField } from "../../../bson/read.ts";
import type { BsonValue } from "../../../bson/types.ts";
import {
  awaitMultiCommitWrite,
  PARTLY_APPLIED_ERROR_SUFFIX,
} from "../../../engine/documents/multi-commit-write.ts";
import type { AtomicCallback } from "../../../engine/documents/document-calls.ts";
import type { MaybePromise } from "../../../engine/documents/documents-api.ts";
import type { SessionCallContext } from "../../../engine/sessions/call-context.ts";
import { LookaheadCursor } from "./lookahead-cursor.ts";
import type { CursorBatch, BucketCursor } from "./bucket-cursors.ts";
import { runTranslatingBucketErrors } from "./bucket-errors.ts";
import { writeDocumentIdsReply } from "./document-forms.ts";
import { waitUntilWritesAllowed } from "../command-writes.ts";
import { andThen, expectSync } from "../../../engine/documents/maybe-promise.ts";
import type { DocumentsCursorOptions } from "./find.ts";
import { isReplyError, ReplyError } from "../reply-error.ts";
import { toSerializableError } from "../transaction-failure.ts";
import { nextSlice } from "../../../ports/scheduler.ts";

/** A transaction costs twice as much as one operation, so it is used only where that would take long. */
const SLICED_UPDATES_MIN = 5_000;

/**
 * Changes the documents that still match, and returns their ids. It runs inside
 * Documents.atomically(), so a batch is all or nothing.
 */
export type DocumentBatchMutator = (
  context: SessionCallContext,
  documents: readonly Buffer[],
) => MaybePromise<readonly BsonValue[]>;

export interface UpdateOrDeleteCursorOptions extends Omit<DocumentsCursorOptions, "shape"> {
  readonly context: SessionCallContext;
  readonly kind: "UPDATE" | "DELETE";
  /** Whether all batches run in one command, with a single reply (the ALL option). */
  readonly isAll: boolean;
  readonly change: DocumentBatchMutator;
  /** The upsert to run if no document matches. */
  readonly onNone?: AtomicCallback<readonly BsonValue[]> | undefined;
}

export class UpdateOrDeleteCursor implements BucketCursor {
  readonly #options: UpdateOrDeleteCursorOptions;
  readonly #found: LookaheadCursor;
  #isFirst = true;

  constructor(options: UpdateOrDeleteCursorOptions) {
    this.#options = options;
    this.#found = new LookaheadCursor(options.found);
  }

  get bucket(): string {
    return this.#options.bucket;
  }

  get query(): BucketCursor["query"] {
    return this.#options.query;
  }

  next(): MaybePromise<CursorBatch> {
    const { context, isAll } = this.#options;
    if (!isAll) return andThen(this.#change(), (ids) => this.#batch(ids));
    const ids: BsonValue[] = [];
    if (!context.isAtomic) {
      return awaitMultiCommitWrite(context, this.#changeAll(ids), () => ids.length > 0);
    }
    context.atomically(() => {
      do for (const id of expectSync(this.#change())) ids.push(id);
      while (!this.#found.isExhausted);
    });
    return this.#batch(ids);
  }

  /** Runs all batches, and yields to other clients between them. */
  async #changeAll(ids: BsonValue[]): Promise<CursorBatch> {
    const { client, context } = this.#options;
    try {
      for (;;) {
        for (const id of await this.#change()) ids.push(id);
        if (this.#found.isExhausted) return this.#batch(ids);
        await nextSlice(client.server.clock);
        await waitUntilWritesAllowed(client);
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

  /** Changes one batch, and returns the ids of the changed documents. */
  #change(): MaybePromise<readonly BsonValue[]> {
    const { client, context, limit, bucket, kind, change, onNone } = this.#options;
    const isFirst = this.#isFirst;
    this.#isFirst = false;
    return runTranslatingBucketErrors(bucket, () => {
      return andThen(this.#found.next(limit), (documents) => {
        const insert = isFirst && documents.length === 0 ? onNone : undefined;
        if (documents.length === 0 && insert === undefined) return [];
        const run = insert ?? ((inner: SessionCallContext) => change(inner, documents));
        const service = client.server.engine.documents;
        const isLong = kind === "UPDATE" && documents.length >= SLICED_UPDATES_MIN;
        return isLong && client.isInForwardedExec !== true
          ? service.atomicallyInSlices(context, bucket, run)
          : service.atomically(context, bucket, run);
      });
    });
  }

  #batch(ids: readonly BsonValue[]): CursorBatch {
    const { client, tellsEnd } = this.#options;
    const { isExhausted } = this.#found;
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

export function documentIds(documents: readonly Buffer[]): readonly BsonValue[] {
  return documents.map((document) => readField(document, "_id") ?? null);
}
