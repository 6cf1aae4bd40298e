/**
 * The interface of a modifier: the effect of an update operator on one field, independent of the
 * field's path.
 */
import type { RawValue } from "../../bson/read.ts";
import type { BsonValue } from "../../bson/types.ts";
import { buildBsonDocument } from "../../bson/write.ts";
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

export interface AppendedElements {
  readonly appended: readonly RawValue[];
  /** Whether change streams report the whole array instead of only the new elements. */
  readonly isReportedWhole: boolean;
}

export interface FieldModifier {
  /** Returns the change to an existing value, or undefined if it stays the same. */
  change(value: RawValue, place: FieldErrorContext): ValueChange | undefined;
  /** Returns the value for a missing field. If omitted, a missing field stays missing. */
  readonly create?: (() => RawValue) | undefined;
  /** Whether the modifier does nothing, instead of throwing, if its path leads through a scalar. */
  readonly ignoresBlockedPath?: boolean;
  /** Whether the modifier applies only when an upsert inserts a document. */
  readonly isForInsert?: boolean;
}

/** Builds a modifier from an operator's argument for one field. */
export type UpdateOperatorParser = (
  argument: BsonValue,
  field: string,
  context: UpdateContext,
) => FieldModifier;

/** Builds an encoded array from encoded values. */
export function encodeRawArray(values: readonly RawValue[]): RawValue {
  const bytes = buildBsonDocument((writer) => {
    writer.beginArray("");
    for (let at = 0; at < values.length; at++) {
      writer.rawField(String(at), values[at] as RawValue);
    }
    writer.end();
  });
  return { bytes, type: bytes[4] as number, at: 6, end: bytes.length - 1 };
}

/**
 * Returns whether two values have the same type and bytes. For example, 5 and 5.0 are not
 * identical.
 */
export function areIdentical(a: RawValue, b: RawValue): boolean {
  if (a.type !== b.type || a.end - a.at !== b.end - b.at) return false;
  return a.bytes.compare(b.bytes, b.at, b.end, a.at, a.end) === 0;
}
