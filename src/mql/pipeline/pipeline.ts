/** An aggregation pipeline that is ready to run. */
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import type { FilterNode } from "../filter/filter-node.ts";
import type { MqlDocument } from "../mql-document.ts";
import type { Steps } from "../steps.ts";

/** A collection, in the database of the pipeline unless it names another one. */
export interface CollectionName {
  readonly database?: string | undefined;
  readonly collection: string;
}

/** The documents of other collections, for $lookup, $unionWith and $graphLookup. */
export interface PipelineSources {
  /**
   * The documents that a filter matches, in no order; by an index, if there is one. `filter` is a
   * parsed filter without variables. A collection that does not exist is empty.
   */
  find(from: CollectionName, filter?: FilterNode): Steps<Buffer>;
  /** The input for a pipeline that begins with $vectorSearch. Absent: there are no indexes. */
  searchVectors?(from: CollectionName, query: VectorQuery): Steps<BsonDocument>;
}

/** What $vectorSearch asks for. */
export interface VectorQuery {
  readonly index: string;
  readonly field: string;
  readonly vector: Float32Array;
  readonly count: number;
  readonly filter: BsonDocument | undefined;
}

/** What a pipeline begins with: documents of its collection, or something else. */
export type PipelineStart =
  | {
      readonly kind: "documents";
      /**
       * $match, $sort, $skip and $limit at the beginning, in this order: the planner does them, and
       * run() does not.
       */
      readonly filter?: BsonDocument | undefined;
      readonly sort?: BsonDocument | undefined;
      readonly skip?: number | undefined;
      readonly limit?: number | undefined;
      /** Fields at the top that run() reads; undefined: perhaps all. */
      readonly fields?: ReadonlySet<string> | undefined;
    }
  /** run() takes the results as scoredDocument() makes them. */
  | { readonly kind: "vectors"; readonly query: VectorQuery }
  /** $documents: run() needs no input. */
  | { readonly kind: "none" }
  /** $changeStream, $collStats, $indexStats, $currentOp and the like, with its argument. */
  | { readonly kind: "special"; readonly stage: string; readonly argument: BsonValue };

/** $out or $merge: what is done with the documents at the end. */
export interface PipelineEnd {
  readonly stage: "$out" | "$merge";
  readonly into: CollectionName;
  /** The rest of the argument of $merge, checked. */
  readonly argument: BsonDocument;
}

export interface Pipeline {
  readonly start: PipelineStart;
  readonly end: PipelineEnd | undefined;
  /** All stages between `start` and `end`. */
  run(input: Steps<MqlDocument>, sources: PipelineSources): Steps<MqlDocument>;
}
