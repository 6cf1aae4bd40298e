/**
 * The interface of compiled accumulators, with which stages such as $group and $bucket combine the
 * documents of a group.
 */
import type { BsonValue } from "../../bson/types.ts";
import type { MqlDocument } from "../mql-document.ts";
import type { Expression } from "./expression.ts";
import type { ValueAccumulator } from "./value-accumulators.ts";

/**
 * An accumulator compiled with its argument and shared by all groups. It needs only the value of
 * `input` from each document, so that value can be computed in time slices and spilled to disk.
 */
export interface CompiledAccumulator {
  readonly input: Expression;
  /**
   * Creates the state of one group. `key` is the group key: null if its value is missing, or
   * undefined if the stage has no group key.
   */
  create(key?: BsonValue): ValueAccumulator;
}

/**
 * Returns whether the accumulator needs its input for this document. An unneeded input is not
 * evaluated, because evaluating it could throw.
 */
export function accumulatorNeedsInput(
  accumulator: ValueAccumulator,
  document: MqlDocument,
): boolean {
  return accumulator.isFull !== true && accumulator.needs?.(document) !== false;
}
