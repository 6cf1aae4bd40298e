/**
 * Documents for users of the library: plain objects in buckets, found and changed in MongoDB's
 * query language. The same buckets are collections to MongoDB's clients, and BUCKET.* over RESP.
 */
import type { Promised } from "../../keys/zmap-api.ts";
import type {
  FieldOrder,
  Filter,
  IdOf,
  NewDocument,
  Projection,
  Replacement,
  Sort,
  Stored,
  Update,
} from "./document-types.ts";
import type { ProjectionResult } from "./projected.ts";

/** Options common to all queries. */
export interface SearchOptions {
  /** How strings are compared: { locale: "en", strength: 2 } ignores case. */
  readonly collation?: object;
  /** Values of `$$name` in expressions. */
  readonly let?: object;
  /** The index to use, by its name or its key. */
  readonly hint?: string | object;
  /** Time limit, after which the operation fails with INVALID_ARGUMENT. */
  readonly maxTimeMs?: number;
}

/** Options of findOne(). */
export interface FindOneOptions<T> extends SearchOptions {
  readonly sort?: Sort<T>;
  readonly projection?: Projection<T>;
  readonly skip?: number;
}

/** Options of find(). */
export interface FindOptions<T> extends FindOneOptions<T> {
  /** Maximum number of documents. Default: no limit. */
  readonly limit?: number;
}

/** Options of count(). */
export interface CountOptions extends SearchOptions {
  readonly skip?: number;
  readonly limit?: number;
}

/** Options of replaceOne(). */
export interface ReplaceOptions<T> extends SearchOptions {
  /** Inserts a document if none matches. */
  readonly upsert?: boolean;
  /** Selects the first document in this order if several match. */
  readonly sort?: Sort<T>;
}

/** Options of updateMany(). */
export interface UpdateOptions extends SearchOptions {
  /** Inserts a document if none matches. */
  readonly upsert?: boolean;
  /** Filters that select the array elements for `$[name]` in update paths. */
  readonly arrayFilters?: readonly object[];
}

/** Options of updateOne(). */
export interface UpdateOneOptions<T> extends UpdateOptions {
  /** Selects the first document in this order if several match. */
  readonly sort?: Sort<T>;
}

/** Options of findOneAndDelete(). */
export interface FindOneAndDeleteOptions<T> extends SearchOptions {
  readonly sort?: Sort<T>;
  readonly projection?: Projection<T>;
}

/** Options of findOneAndReplace(). */
export interface FindOneAndReplaceOptions<T> extends FindOneAndDeleteOptions<T> {
  readonly upsert?: boolean;
  /** Whether to return the document from before or after the change. Default: "before". */
  readonly returnDocument?: "before" | "after";
}

/** Options of findOneAndUpdate(). */
export interface FindOneAndUpdateOptions<T> extends FindOneAndReplaceOptions<T> {
  readonly arrayFilters?: readonly object[];
}

/** How many documents an update found and changed. */
export interface UpdateOutcome<T> {
  readonly matched: number;
  /** Excludes matched documents that the update left unchanged. */
  readonly modified: number;
  /** The _id of the document that an upsert inserted. */
  readonly upsertedId: IdOf<T> | undefined;
}

/** Properties of an index. */
export interface IndexOptions {
  /** Default: derived from the key, such as "customer_1_total_-1". */
  readonly name?: string;
  readonly unique?: boolean;
  /** Omits documents that lack the indexed fields. */
  readonly sparse?: boolean;
  readonly partialFilterExpression?: object;
  /** Documents are deleted this many seconds after the date in the indexed field. */
  readonly expireAfterSeconds?: number;
  readonly collation?: object;
  /** The index is maintained, but queries do not use it. */
  readonly hidden?: boolean;
  /** Text index: how much a match in each field counts. Default: 1. */
  readonly weights?: Readonly<Record<string, number>>;
  /** Text index: the language for stemming and stop words. Default: "english". */
  readonly default_language?: string;
  /** Text index: the field that has the language of a document. Default: "language". */
  readonly language_override?: string;
  /** 2d index: the lowest coordinate. Default: -180. */
  readonly min?: number;
  /** 2d index: the highest coordinate. Default: 180. */
  readonly max?: number;
  /** Vector index: the length of its vectors. Required. */
  readonly dimensions?: number;
  /** Vector index: how vectors are compared. Default: "cosine". */
  readonly distance?: "cosine" | "euclidean" | "dot_product";
}

/** Options of searchVectors(). */
export interface VectorSearchOptions<T> extends Omit<SearchOptions, "hint"> {
  /** Maximum number of results, up to 10,000. Default: 10. */
  readonly limit?: number;
  /** Restricts the results to documents that match this filter. */
  readonly filter?: Filter<T>;
  /** The lowest score of a result. */
  readonly minScore?: number;
  readonly projection?: Projection<T>;
}

/** A result of searchVectors(). */
export interface ScoredDocument<Row> {
  /** The similarity of the vectors: higher is more similar, and usually from 0 to 1. */
  readonly score: number;
  readonly document: Row;
}

/** The name of a field that can hold a vector, or a dotted path. */
export type VectorField<T> =
  | {
      [Name in keyof T & string]-?: number[] extends T[Name] ? Name : never;
    }[keyof T & string]
  | `${string}.${string}`;

/** An index of a bucket. */
export interface BucketIndex extends IndexOptions {
  readonly name: string;
  readonly key: Readonly<Record<string, unknown>>;
}

/** Fields of an index. Each has a direction (1 or -1), or a kind of index. */
export type IndexKey<T> =
  | Sort<T>
  | FieldOrder<T, 1 | -1 | "text" | "2dsphere" | "2d" | "hashed" | "vector">;

/** The bucket operations that are available both inside and outside a transaction. */
export interface BucketOperations<T extends object> {
  /** Inserts a document and returns its _id. Fails with ALREADY_EXISTS for a duplicate key. */
  insert(document: NewDocument<T>): IdOf<T>;
  /** The same as insert(). */
  insertOne(document: NewDocument<T>): IdOf<T>;
  /** Inserts all documents atomically and returns their _ids. */
  insertMany(documents: readonly NewDocument<T>[]): IdOf<T>[];
  /** With a projection, the result has only the projected fields. Its type keeps the others. */
  findOne<const P extends Projection<T>>(
    filter: Filter<T> | undefined,
    options: FindOneOptions<T> & { readonly projection: P },
  ): ProjectionResult<T, P> | undefined;
  /** Returns the first matching document, or undefined if none matches. */
  findOne(filter?: Filter<T>, options?: FindOneOptions<T>): Stored<T> | undefined;
  /** Returns the number of matching documents. */
  count(filter?: Filter<T>, options?: CountOptions): number;
  /** The same as count(). */
  countDocuments(filter?: Filter<T>, options?: CountOptions): number;
  /** Updates the first matching document. */
  updateOne(filter: Filter<T>, update: Update<T>, options?: UpdateOneOptions<T>): UpdateOutcome<T>;
  /** Updates all matching documents. */
  updateMany(filter: Filter<T>, update: Update<T>, options?: UpdateOptions): UpdateOutcome<T>;
  /** Replaces the first matching document, keeping its _id. */
  replaceOne(
    filter: Filter<T>,
    document: Replacement<T>,
    options?: ReplaceOptions<T>,
  ): UpdateOutcome<T>;
  /** Deletes the first matching document and returns the number deleted: 0 or 1. */
  deleteOne(filter: Filter<T>, options?: SearchOptions): number;
  /** Deletes all matching documents and returns the number deleted. */
  deleteMany(filter: Filter<T>, options?: SearchOptions): number;
  /** With a projection, the result has only the projected fields. Its type keeps the others. */
  findOneAndUpdate<const P extends Projection<T>>(
    filter: Filter<T>,
    update: Update<T>,
    options: FindOneAndUpdateOptions<T> & { readonly projection: P },
  ): ProjectionResult<T, P> | undefined;
  /**
   * Updates the first matching document and returns it, by default as it was before the update.
   * Returns undefined if none matches.
   */
  findOneAndUpdate(
    filter: Filter<T>,
    update: Update<T>,
    options?: FindOneAndUpdateOptions<T>,
  ): Stored<T> | undefined;
  /** With a projection, the result has only the projected fields. Its type keeps the others. */
  findOneAndReplace<const P extends Projection<T>>(
    filter: Filter<T>,
    document: Replacement<T>,
    options: FindOneAndReplaceOptions<T> & { readonly projection: P },
  ): ProjectionResult<T, P> | undefined;
  /** Like findOneAndUpdate(), but replaces the document. */
  findOneAndReplace(
    filter: Filter<T>,
    document: Replacement<T>,
    options?: FindOneAndReplaceOptions<T>,
  ): Stored<T> | undefined;
  /** With a projection, the result has only the projected fields. Its type keeps the others. */
  findOneAndDelete<const P extends Projection<T>>(
    filter: Filter<T>,
    options: FindOneAndDeleteOptions<T> & { readonly projection: P },
  ): ProjectionResult<T, P> | undefined;
  /** Deletes the first matching document and returns it, or undefined if none matches. */
  findOneAndDelete(filter: Filter<T>, options?: FindOneAndDeleteOptions<T>): Stored<T> | undefined;
  /** With a projection, the result has only the projected fields. Its type keeps the others. */
  searchVectors<const P extends Projection<T>>(
    field: VectorField<T>,
    vector: readonly number[] | Float32Array,
    options: VectorSearchOptions<T> & { readonly projection: P },
  ): ScoredDocument<ProjectionResult<T, P>>[];
  /**
   * Returns the documents whose vectors are most similar to this one, best first. Fails with
   * NOT_FOUND if the field has no vector index.
   */
  searchVectors(
    field: VectorField<T>,
    vector: readonly number[] | Float32Array,
    options?: VectorSearchOptions<T>,
  ): ScoredDocument<Stored<T>>[];
  /** Builds an index and returns its name. An identical existing index is kept. */
  createIndex(key: IndexKey<T>, options?: IndexOptions): string;
  /** Lists the indexes, except the index on _id. */
  listIndexes(): BucketIndex[];
  /** Drops an index, given its name or key. Fails with NOT_FOUND if it does not exist. */
  dropIndex(index: string | IndexKey<T>): void;
  /** Deletes the bucket with its documents and indexes. Returns whether it existed. */
  drop(): boolean;
}

/** A cursor in a transaction. Read it before the transaction's function returns. */
export interface FoundInTransaction<Row> extends Iterable<Row> {
  /** Returns the documents as an array. */
  toArray(): Row[];
}

/** A bucket in a running transaction: reads see the transaction's own writes. */
export interface BucketScope<
  T extends object = Record<string, unknown>,
> extends BucketOperations<T> {
  /** Returns the distinct values of a field. Each array element counts as a separate value. */
  distinct<Value = unknown>(field: string, filter?: Filter<T>, options?: SearchOptions): Value[];
  /** With a projection, the result has only the projected fields. Its type keeps the others. */
  find<const P extends Projection<T>>(
    filter: Filter<T> | undefined,
    options: FindOptions<T> & { readonly projection: P },
  ): FoundInTransaction<ProjectionResult<T, P>>;
  /** Returns a cursor over the matching documents. */
  find(filter?: Filter<T>, options?: FindOptions<T>): FoundInTransaction<Stored<T>>;
  /** Runs a MongoDB aggregation pipeline. */
  aggregate<Row = Record<string, unknown>>(
    pipeline: readonly object[],
    options?: SearchOptions,
  ): FoundInTransaction<Row>;
}

/** A cursor that reads documents on demand. Breaking out of the loop closes it. */
export interface Found<Row> extends AsyncIterableIterator<Row, undefined> {
  /** Reads all remaining documents into an array. */
  toArray(): Promise<Row[]>;
}

/** A change to a document or to the bucket, as watch() reports it. */
export interface Change<T extends object = Record<string, unknown>> {
  /** After "drop" and "rename" the last change is "invalidate". A bucket reports MongoDB's dropDatabase as "drop". */
  readonly kind:
    | "insert"
    | "update"
    | "replace"
    | "delete"
    | "drop"
    | "rename"
    | "dropDatabase"
    | "invalidate";
  /** Resume token: pass it to watch() as `after`. */
  readonly token: string;
  readonly time: Date;
  /** The _id of the document. */
  readonly id: IdOf<T> | undefined;
  /** The document after the change. */
  readonly document: Stored<T> | undefined;
  /** The document before the change. */
  readonly before: Stored<T> | undefined;
  /** The new values of an "update", by dotted path. */
  readonly updated: Readonly<Record<string, unknown>> | undefined;
  /** The paths of the fields that an "update" removed. */
  readonly removed: readonly string[] | undefined;
}

/** Options of watch(). */
export interface WatchOptions {
  /** Resumes after the change with this token. Fails with OUT_OF_RANGE if it is too old. */
  readonly after?: string;
}

/** A stream of changes in the order in which they happened. Breaking out of the loop closes it. */
export interface Changes<T extends object> extends AsyncIterableIterator<Change<T>, undefined> {
  /** Resolves when the stream is open: it reports every change after that. */
  readonly opened: Promise<void>;
}

/**
 * A bucket of documents, which is created by the first write. Each call is a transaction of its
 * own, and resolves when everything it wrote or read is durable. An update or delete that takes
 * longer than a few milliseconds is split into several transactions.
 */
export interface BucketApi<T extends object = Record<string, unknown>> extends Promised<
  BucketOperations<T>
> {
  /** Returns the distinct values of a field. Each array element counts as a separate value. */
  distinct<Value = unknown>(
    field: string,
    filter?: Filter<T>,
    options?: SearchOptions,
  ): Promise<Value[]>;
  /** With a projection, the result has only the projected fields. Its type keeps the others. */
  findOne<const P extends Projection<T>>(
    filter: Filter<T> | undefined,
    options: FindOneOptions<T> & { readonly projection: P },
  ): Promise<ProjectionResult<T, P> | undefined>;
  /** Returns the first matching document, or undefined if none matches. */
  findOne(filter?: Filter<T>, options?: FindOneOptions<T>): Promise<Stored<T> | undefined>;
  /** With a projection, the result has only the projected fields. Its type keeps the others. */
  findOneAndUpdate<const P extends Projection<T>>(
    filter: Filter<T>,
    update: Update<T>,
    options: FindOneAndUpdateOptions<T> & { readonly projection: P },
  ): Promise<ProjectionResult<T, P> | undefined>;
  /** Updates the first matching document and returns it, by default as it was before. */
  findOneAndUpdate(
    filter: Filter<T>,
    update: Update<T>,
    options?: FindOneAndUpdateOptions<T>,
  ): Promise<Stored<T> | undefined>;
  /** With a projection, the result has only the projected fields. Its type keeps the others. */
  findOneAndReplace<const P extends Projection<T>>(
    filter: Filter<T>,
    document: Replacement<T>,
    options: FindOneAndReplaceOptions<T> & { readonly projection: P },
  ): Promise<ProjectionResult<T, P> | undefined>;
  /** Like findOneAndUpdate(), but replaces the document. */
  findOneAndReplace(
    filter: Filter<T>,
    document: Replacement<T>,
    options?: FindOneAndReplaceOptions<T>,
  ): Promise<Stored<T> | undefined>;
  /** With a projection, the result has only the projected fields. Its type keeps the others. */
  findOneAndDelete<const P extends Projection<T>>(
    filter: Filter<T>,
    options: FindOneAndDeleteOptions<T> & { readonly projection: P },
  ): Promise<ProjectionResult<T, P> | undefined>;
  /** Deletes the first matching document and returns it, or undefined if none matches. */
  findOneAndDelete(
    filter: Filter<T>,
    options?: FindOneAndDeleteOptions<T>,
  ): Promise<Stored<T> | undefined>;
  /** With a projection, the result has only the projected fields. Its type keeps the others. */
  find<const P extends Projection<T>>(
    filter: Filter<T> | undefined,
    options: FindOptions<T> & { readonly projection: P },
  ): Found<ProjectionResult<T, P>>;
  /** Returns a cursor over the matching documents. It reads a snapshot of the bucket. */
  find(filter?: Filter<T>, options?: FindOptions<T>): Found<Stored<T>>;
  /** Runs a MongoDB aggregation pipeline. $out and $merge write only when the cursor is read. */
  aggregate<Row = Record<string, unknown>>(
    pipeline: readonly object[],
    options?: SearchOptions,
  ): Found<Row>;
  /** With a projection, the result has only the projected fields. Its type keeps the others. */
  searchVectors<const P extends Projection<T>>(
    field: VectorField<T>,
    vector: readonly number[] | Float32Array,
    options: VectorSearchOptions<T> & { readonly projection: P },
  ): Promise<ScoredDocument<ProjectionResult<T, P>>[]>;
  /**
   * Returns the documents whose vectors are most similar to this one, best first. Fails with
   * NOT_FOUND if the field has no vector index.
   */
  searchVectors(
    field: VectorField<T>,
    vector: readonly number[] | Float32Array,
    options?: VectorSearchOptions<T>,
  ): Promise<ScoredDocument<Stored<T>>[]>;
  /** Opens a stream of the changes to the bucket, by default from now on. */
  watch(options?: WatchOptions): Changes<T>;
}
