/**
 * Supplies the documents that BUCKET.UPDATE and BUCKET.DELETE try to change. The search stops after
 * TOTAL documents, so it is repeated for those that another client has taken meanwhile. If that
 * keeps happening, it finds spare candidates, as in engine/documents/first-match-candidates.ts.
 */
import { CronosError } from "../../../base/errors.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { documentIdOf } from "../../../engine/documents/bucket-manager.ts";
import type {
  DocumentCursor,
  FindRequest,
  MaybePromise,
} from "../../../engine/documents/documents-api.ts";
import { moreCandidates } from "../../../engine/documents/first-match-candidates.ts";
import { andThen } from "../../../engine/documents/maybe-promise.ts";
import { LookaheadCursor } from "./lookahead-cursor.ts";
import type { BucketHandle } from "./open-bucket.ts";

/** The maximum number of consecutive searches whose documents are all taken by others. */
const SEARCHES_MAX = 1_000;

export class ChangeCandidates {
  readonly #bucket: BucketHandle;
  readonly #request: FindRequest;
  #found: LookaheadCursor;
  /** The ids that a further search must leave out, because they may have been changed already. */
  readonly #tried: BsonValue[] = [];
  /** The number of documents of the current search that no longer matched. */
  #lost = 0;
  /** The number of documents that TOTAL still allows. */
  #wanted: number;
  #candidatesEach = 1;
  #searches = 1;
  #isClosed = false;

  constructor(bucket: BucketHandle, request: FindRequest, found: DocumentCursor) {
    this.#bucket = bucket;
    this.#request = request;
    this.#found = new LookaheadCursor(found);
    this.#wanted = request.limit ?? Number.POSITIVE_INFINITY;
  }

  get isExhausted(): boolean {
    return this.#isClosed || (this.#found.isExhausted && this.#lost === 0);
  }

  next(count: number): MaybePromise<readonly Buffer[]> {
    const next = () => this.#found.next(Math.min(count, this.#wanted));
    if (this.isExhausted || !this.#found.isExhausted) return next();
    return andThen(this.#searchAgain(), (found) => {
      this.#found = new LookaheadCursor(found);
      this.#lost = 0;
      if (this.#isClosed) this.#found.close();
      return next();
    });
  }

  /** Records how many documents of a batch still matched when it was changed. */
  record(documents: readonly Buffer[], matched: number): void {
    if (this.#request.limit === undefined) return;
    // With a collation, one id can match several documents.
    this.#lost += Math.max(0, documents.length - matched);
    if (matched === 0) return;
    this.#searches = 0;
    for (const document of documents) this.#tried.push(documentIdOf(document));
    this.#wanted -= Math.min(matched, documents.length);
    if (this.#wanted === 0) this.close();
  }

  #searchAgain(): MaybePromise<DocumentCursor> {
    const { documents, context } = this.#bucket;
    const { filter = new Map(), bucket } = this.#request;
    if (++this.#searches > SEARCHES_MAX) {
      const text = `Other clients changed the matching documents of '${bucket}' ${SEARCHES_MAX} times`;
      throw new CronosError("CONFLICT", `${text}: add an index for the query and the sort`);
    }
    // The write that took the documents may not be durable yet.
    if (context.isAutocommit) context.seeNewest();
    const untried: BsonDocument = new Map([["_id", new Map([["$nin", [...this.#tried]]])]]);
    const rest = this.#tried.length === 0 ? filter : new Map([["$and", [filter, untried]]]);
    if (this.#searches > 2) this.#candidatesEach = moreCandidates(this.#candidatesEach);
    this.#wanted = Math.min(this.#wanted, this.#lost);
    const limit = Math.min(this.#wanted * this.#candidatesEach, Number.MAX_SAFE_INTEGER);
    return documents.find(context, { ...this.#request, filter: rest, limit });
  }

  close(): void {
    this.#isClosed = true;
    this.#found.close();
  }
}
