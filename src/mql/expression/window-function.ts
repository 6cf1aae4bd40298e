/**
 * What $setWindowFields can do besides accumulators: functions that see all documents of a
 * partition in their order.
 */
import type { BsonValue } from "../../bson/types.ts";
import type { Steps } from "../steps.ts";
import type { Expression } from "./expression.ts";
import type { Value } from "./scope.ts";

/** Documents are numbered in the order of sortBy. They may be on disk: only inputs are here. */
export interface Partition {
  readonly count: number;
  /** The value of one of the function's inputs; throws if it could not be computed. */
  inputAt(index: number, input?: number): Value;
  /** What each document has in the first field of sortBy; empty without it. */
  readonly sortValues: readonly Value[];
  /** Whether a document has the same place in the order as the one before it. */
  isTied(index: number): boolean;
  /** The window of a document: from the first index to before the second one. */
  windowOf(index: number): readonly [start: number, end: number];
}

/** How a function is used. */
export interface WindowUse {
  /** How many fields sortBy has. */
  readonly sortFields: number;
  /** Whether `window` is given. */
  readonly hasWindow: boolean;
}

export interface WindowFunction {
  /** What it needs of each document. */
  readonly inputs: readonly Expression[];
  /** Throws if it cannot be used so; to be called once for each use. */
  checkUse(use: WindowUse): void;
  /** One value for each document, made when it is read. */
  evaluate(partition: Partition): Steps<BsonValue>;
}
