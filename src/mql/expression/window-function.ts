/**
 * The interface of the $setWindowFields functions that are not accumulators. They see all documents
 * of a partition in sort order.
 */
import type { BsonValue } from "../../bson/types.ts";
import type { PausableIterable } from "../steps.ts";
import type { Expression } from "./expression.ts";
import type { ValueOrMissing } from "./scope.ts";

/**
 * The documents of a partition, indexed in sortBy order. Only their evaluated inputs are
 * accessible, because the documents may be on disk.
 */
export interface WindowPartitionInputs {
  readonly count: number;
  /**
   * Returns one of the function's inputs for a document. Throws if evaluating that input failed.
   */
  inputAt(index: number, input?: number): ValueOrMissing;
  /** Each document's value of the first sortBy field. The array is empty if there is no sortBy. */
  readonly sortValues: readonly ValueOrMissing[];
  /** Returns whether a document has the same sort key as the previous document. */
  isTied(index: number): boolean;
  /** Returns the index range of a document's window. The end is exclusive. */
  windowOf(index: number): readonly [start: number, end: number];
}

/** The stage options that determine whether a window function may be used. */
export interface WindowFunctionCallSite {
  /** The number of fields in sortBy. */
  readonly sortFields: number;
  /** Whether `window` is given. */
  readonly hasWindow: boolean;
}

export interface WindowFunction {
  /** The expressions that must be evaluated for each document. */
  readonly inputs: readonly Expression[];
  /** Throws if the function cannot be used with these options. The stage calls it once per use. */
  checkUse(use: WindowFunctionCallSite): void;
  /** Lazily yields one result for each document. */
  evaluate(partition: WindowPartitionInputs): PausableIterable<BsonValue>;
}
