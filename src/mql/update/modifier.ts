/**
 * The interface of a modifier: the effect of an update operator on one field, independent of the
 * field's path.
 */
import type { RawValue } from "../../bson/read.ts";
import type { BsonValue } from "../../bson/types.ts";
import { bsonTypes } from "../../bson/types.ts";
import { BsonWriter } from "../../bson/write.ts";
import { shouldYieldAfter } from "../pauses.ts";
import type { Pausable } from "../steps.ts";
import type { UpdateContext } from "./update-context.ts";

/** Identifies a field in error messages. */
export interface FieldErrorContext {
  readonly name: string;
  /** The field's dotted path. */
  readonly path: string;
  /** The document's formatted _id, such as `_id: 5`. */
  readonly id: string;
}

/** The change to a value: a replacement, elements appended to an array, or removal. */
export type ValueChange = RawValue | AppendedElements | "removed";

export type PausableChange = Pausable<ValueChange | undefined>;

export interface AppendedElements {
  readonly appended: readonly RawValue[];
  /** Whether change streams report the whole array instead of only the new elements. */
  readonly isReportedWhole: boolean;
}

export interface FieldModifier {
  /**
   * Returns the change to an existing value, or undefined if it stays the same. A modifier that
   * visits the elements of an array returns a generator, so that it can pause.
   */
  change(value: RawValue, place: FieldErrorContext): ValueChange | undefined | PausableChange;
  /** Returns the value for a missing field. If omitted, a missing field stays missing. */
  readonly create?: (() => RawValue) | undefined;
  /** Whether the modifier does nothing, instead of throwing, if its path leads through a scalar. */
  readonly ignoresBlockedPath?: boolean;
  /** Whether the modifier applies only when an upsert inserts a document. */
  readonly isForInsert?: boolean;
}

/** Builds a modifier from an operator's argument for one field, in steps if it has a list. */
export type UpdateOperatorParser = (
  argument: BsonValue,
  field: string,
  context: UpdateContext,
) => FieldModifier | Pausable<FieldModifier>;

/** The number of paths or values that one step of compiling an update handles. */
export const COMPILE_STEP_ITEMS = 256;

/** Returns the `cpuWorkMeter` units for testing or copying an array element. */
export function elementWork({ at, end }: RawValue): number {
  return 2 + ((end - at) >> 4);
}

/** Builds an encoded array from encoded values. */
export function* encodeRawArray(values: readonly RawValue[]): Pausable<RawValue> {
  const writer = new BsonWriter();
  for (let at = 0; at < values.length; at++) {
    const value = values[at] as RawValue;
    writer.rawItem(at, value);
    if (shouldYieldAfter(elementWork(value))) yield;
  }
  return finishRawArray(writer);
}

/** Returns the elements that were written at the top level of `writer` as an array. */
export function finishRawArray(writer: BsonWriter): RawValue {
  const bytes = writer.finish();
  return { bytes, type: bsonTypes.array, at: 0, end: bytes.length };
}

/**
 * Returns whether two values have the same type and bytes. For example, 5 and 5.0 are not
 * identical.
 */
export function areIdentical(a: RawValue, b: RawValue): boolean {
  if (a.type !== b.type || a.end - a.at !== b.end - b.at) return false;
  return a.bytes.compare(b.bytes, b.at, b.end, a.at, a.end) === 0;
}
