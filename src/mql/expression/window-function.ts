/**
 * What $setWindowFields can do besides accumulators: functions that see all documents of a
 * partition in their order.
 */
import type { MqlDocument } from "../mql-document.ts";
import type { Variables } from "./expression.ts";
import type { Value } from "./scope.ts";

export interface Partition {
  /** In the order of sortBy. */
  readonly documents: readonly MqlDocument[];
  /** What each document has in the first field of sortBy; empty without it. */
  readonly sortValues: readonly Value[];
  /** Whether a document has the same place in the order as the one before it. */
  isTied(index: number): boolean;
  /** The window of a document: from the first index to before the second one. */
  windowOf(index: number): readonly [start: number, end: number];
  readonly variables?: Variables | undefined;
}

/** How a function is used. */
export interface WindowUse {
  /** How many fields sortBy has. */
  readonly sortFields: number;
  /** Whether `window` is given. */
  readonly hasWindow: boolean;
}

export interface WindowFunction {
  /** Fields at the top of the documents that it reads; undefined: perhaps all. */
  readonly fields: ReadonlySet<string> | undefined;
  /** Throws if it cannot be used so; to be called once for each use. */
  checkUse(use: WindowUse): void;
  /** One value for each document, made when it is read if that can be; undefined is missing. */
  evaluate(partition: Partition): Iterable<Value>;
}
