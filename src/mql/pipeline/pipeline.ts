/** An aggregation pipeline that is ready to run. */
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import type { FilterNode } from "../filter/filter-node.ts";
import type { MqlDocument } from "../mql-document.ts";
import type { PausableIterable } from "../steps.ts";
import type { GroupEnds } from "./group-ends.ts";

/** A collection, in the database of the pipeline unless it names another one. */
export interface CollectionName {
  readonly database?: string | undefined;
  readonly collection: string;
}

/** The documents of other collections, for $lookup, $unionWith and $graphLookup. */
export interface ForeignCollectionReader {
  /**
   * Returns the documents that match a filter, in any order, using an index if possible. The filter
   * must not contain variables. A missing collection is treated as empty.
   */
  find(from: CollectionName, filter?: FilterNode): PausableIterable<Buffer>;
  /**
   * Returns the input of a pipeline that begins with $vectorSearch. It is omitted if there are no
   * vector indexes.
   */
  searchVectors?(from: CollectionName, query: VectorQuery): PausableIterable<BsonDocument>;
}

/** The parameters of a $vectorSearch stage. */
export interface VectorQuery {
  readonly index: string;
  readonly field: string;
  readonly vector: Float32Array;
  readonly count: number;
  readonly filter: BsonDocument | undefined;
}

/** Describes the input that the caller must supply to a pipeline. */
export type PipelineInputSpec =
  | {
      readonly kind: "documents";
      /**
       * The leading $match, $sort, $skip and $limit. The planner must apply them in this order,
       * because run() does not.
       */
      readonly filter?: BsonDocument | undefined;
      readonly sort?: BsonDocument | undefined;
      readonly skip?: number | undefined;
      readonly limit?: number | undefined;
      /** The top-level fields that run() reads, or undefined if it may read any field. */
      readonly fields?: ReadonlySet<string> | undefined;
      /** If set, run() has the same result without the other documents of each group. */
      readonly groupEnds?: GroupEnds | undefined;
      /**
       * Set if the first stage is $sample. The input may then be this many documents that were
       * chosen at random, instead of all documents.
       */
      readonly sampleSize?: number | undefined;
    }
  /** The input is the results of a vector search, each wrapped by wrapDocumentWithScore(). */
  | { readonly kind: "vectors"; readonly query: VectorQuery }
  /** The pipeline begins with $documents and needs no input. */
  | { readonly kind: "none" }
  /** The input comes from a stage such as $changeStream, $collStats, $indexStats or $currentOp. */
  | { readonly kind: "special"; readonly stage: string; readonly argument: BsonValue };

/** A final $out or $merge stage, which writes the results to a collection. */
export interface PipelineOutputSpec {
  readonly stage: "$out" | "$merge";
  readonly into: CollectionName;
  /** The remaining options of $merge, already validated. */
  readonly argument: BsonDocument;
}

export interface Pipeline {
  readonly start: PipelineInputSpec;
  readonly end: PipelineOutputSpec | undefined;
  /** Runs all stages between `start` and `end`. */
  run(
    input: PausableIterable<MqlDocument>,
    sources: ForeignCollectionReader,
  ): PausableIterable<MqlDocument>;
}
