/** What $group, $bucket and the like do with the documents of a group. */
import type { BsonValue } from "../../bson/types.ts";
import type { MqlDocument } from "../mql-document.ts";
import type { Expression } from "./expression.ts";
import type { ValueAccumulator } from "./value-accumulators.ts";

/**
 * An accumulator with its argument, for any number of groups. It needs nothing of a document but
 * the value of `input`, which can be computed with pauses, and can wait on disk.
 */
export interface AccumulatorRule {
  readonly input: Expression;
  /** `key` is that of the group: null if it is missing, undefined if there is none. */
  create(key?: BsonValue): ValueAccumulator;
}

/** What is not needed is not computed: that may not even be possible. */
export function needsInput(accumulator: ValueAccumulator, document: MqlDocument): boolean {
  return accumulator.isFull !== true && accumulator.needs?.(document) !== false;
}
