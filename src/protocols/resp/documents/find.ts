/**
 * Provides the query parsing and the cursor for BUCKET.QUERY and the other commands that take a
 * filter.
 */
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import type {
  DocumentCursor,
  FindRequest,
  MaybePromise,
} from "../../../engine/documents/documents-api.ts";
import type { Collation } from "../../../mql/collation.ts";
import { compileSort } from "../../../mql/compile-sort.ts";
import { makeCollation } from "../../../mql/make-collation.ts";
import type { RespClient } from "../command.ts";
import { ReplyError } from "../reply-error.ts";
import { computeInSlices } from "../sliced-commands.ts";
import { LookaheadCursor } from "./lookahead-cursor.ts";
import type { CursorBatch, BucketCursor } from "./bucket-cursors.ts";
import { runTranslatingBucketErrors } from "./bucket-errors.ts";
import type { BucketQueryOptions, SortBy } from "./bucket-query-options.ts";
import { translateBucketFilter } from "./bucket-filter.ts";
import {
  parseDocumentArgument,
  formatAsJson,
  formatDocuments,
  writeFormattedArray,
} from "./document-forms.ts";
import type { BucketHandle } from "./open-bucket.ts";
import { andThen } from "../../../engine/documents/maybe-promise.ts";

/** The maximum length of a filter in the output of BUCKET.CURSORS. */
const QUERY_LENGTH_MAX = 1_000;

export interface ParsedBucketFilter {
  /** The filter, in MongoDB's format. */
  readonly filter: BsonDocument;
  /** The filter as readable JSON, which is formatted lazily. */
  readonly text: string;
}

export function parseQueryArgument(argument: Buffer): ParsedBucketFilter {
  return new LazyTextBucketFilter(parseDocumentArgument(argument, "Query"));
}

/** This is a class because creating an object literal with a getter takes a microsecond. */
class LazyTextBucketFilter implements ParsedBucketFilter {
  readonly filter: BsonDocument;
  readonly #given: BsonDocument;

  constructor(given: BsonDocument) {
    this.filter = translateBucketFilter(given);
    this.#given = given;
  }

  get text(): string {
    return truncatedJson(this.#given);
  }
}

export function truncatedJson(query: BsonValue): string {
  const text = formatAsJson(query);
  return text.length <= QUERY_LENGTH_MAX ? text : `${text.slice(0, QUERY_LENGTH_MAX)}…`;
}

/** Returns the query's collation, or the bucket's collation if the query has none. */
export function effectiveCollation(
  bucket: BucketHandle,
  { collation }: BucketQueryOptions,
): Collation | undefined {
  const own = collation ?? bucket.collation;
  return own && makeCollation(own);
}

export interface FindArguments {
  readonly bucket: BucketHandle;
  readonly asked: ParsedBucketFilter;
  readonly options: BucketQueryOptions;
}

/** Throws unless the SORTBY field is indexed. Returns the index to scan if there is no filter. */
export function requireSortIndex(
  { session: { context } }: RespClient,
  { name, documents }: BucketHandle,
  { sortBy, hint }: BucketQueryOptions,
): string | undefined {
  if (sortBy === undefined || sortBy.field === "_id") return undefined;
  const { field } = sortBy;
  const indexes = documents.listIndexes(context, name).filter(({ key }) => key.has(field));
  if (indexes.length === 0) {
    throw new ReplyError(
      `ERR query cannot be executed: SORTBY '${field}' requires an index that provides natural ` +
        `ordering. Hint: create an index on '${field}'`,
    );
  }
  const whole = indexes.find(({ key, state, isHidden, isMultikey, isSparse, partialFilter }) => {
    const isUsable = state === "ready" && isHidden !== true && !isMultikey;
    const hasAll = isSparse !== true && partialFilter === undefined;
    return isUsable && hasAll && key.keys().next().value === field;
  });
  return hint === undefined ? whole?.name : undefined;
}

/** Builds the engine's request from a command's filter and options. */
export function buildFindRequest(
  client: RespClient,
  { bucket, asked, options }: FindArguments,
): FindRequest {
  const { filter } = asked;
  const { sort, sortBy, resultSort, total, skip, collation } = options;
  const sorted = requireSortIndex(client, bucket, options);
  const hint = options.hint ?? (filter.size === 0 ? sorted : undefined);
  const by = sortBy ?? resultSort;
  return {
    bucket: bucket.name,
    filter,
    sort: sort ?? (by && new Map([[by.field, by.direction]])),
    skip,
    limit: total === 0 ? undefined : total,
    collation,
    hint,
  };
}

/** Transforms the documents of a batch before they are sent to the client. */
export type DocumentBatchTransform = (documents: readonly Buffer[]) => readonly Buffer[];

export interface DocumentsCursorOptions {
  readonly client: RespClient;
  readonly bucket: string;
  readonly query: BucketCursor["query"];
  readonly found: DocumentCursor;
  /** The number of documents per batch. */
  readonly limit: number;
  /** Whether the last reply has the cursor id -1. The TOTAL option enables this. */
  readonly tellsEnd: boolean;
  readonly shape?: DocumentBatchTransform | undefined;
}

/** A cursor that returns the documents of a query in batches. */
export class DocumentsCursor implements BucketCursor {
  readonly #options: DocumentsCursorOptions;
  readonly #found: LookaheadCursor;

  constructor(options: DocumentsCursorOptions) {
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
    const { limit, bucket } = this.#options;
    return runTranslatingBucketErrors(bucket, () => {
      return andThen(this.#found.next(limit), (documents) => this.#batch(documents));
    });
  }

  #batch(documents: readonly Buffer[]): MaybePromise<CursorBatch> {
    const { client, shape, tellsEnd } = this.#options;
    const shaped = shape?.(documents) ?? documents;
    const { isExhausted } = this.#found;
    return andThen(
      computeInSlices(client, formatDocuments(client.attributes, shaped)),
      (texts) => ({
        isExhausted,
        isOver: isExhausted && tellsEnd,
        name: "entries",
        write: (reply) => writeFormattedArray(reply, texts),
      }),
    );
  }

  close(): void {
    this.#found.close();
  }
}

/** Returns a transform that sorts each batch separately, for RESULTSORT combined with SORTBY. */
export function createBatchSorter(
  { field, direction }: SortBy,
  collation: Collation | undefined,
): DocumentBatchTransform {
  const order = compileSort(new Map([[field, direction]]), { now: 0, collation });
  return (documents) => {
    const entries = documents.map((document) => ({ document, key: order.keyOf(document) }));
    entries.sort((a, b) => order.compare(a.key, b.key));
    return entries.map(({ document }) => document);
  };
}
